package table

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/player"
)

// Where a slow test spends its real time. No verdict and no table depends on that.

// slowTest is the time of all runs from which the result says so.
const slowTest = 30 * time.Second

// spent sums up each phase over all runs.
type spent [player.Phases]atomic.Int64

// stopwatch returns player.Options.Lap for a run that begins now.
func (s *spent) stopwatch() func(player.Phase) {
	var last time.Time
	hooks.Runtime.Outside(func() { last = time.Now() })
	return func(ended player.Phase) {
		hooks.Runtime.Outside(func() {
			s[ended].Add(int64(time.Since(last)))
			last = time.Now()
		})
	}
}

// describe returns "" for a fast test. resumes says that SetupOnce is in effect. inStart is
// that of crashtable.Subject.Spent.
func (s *spent) describe(resumes bool, inStart string) string {
	start, flow, wait := s[player.Starting].Load(), s[player.Working].Load(), s[player.Settling].Load()
	compare := s[player.Comparing].Load()
	total := start + flow + wait + compare
	if time.Duration(total) < slowTest {
		return ""
	}
	var advice string
	switch most := max(start, flow, wait, compare); {
	case most == start && !resumes:
		advice = "With Service.SetupOnce in effect, most runs skip migrations and Setup. " +
			"Time both, since a migration that inspects the schema is slower after a restart"
	case most == start:
		advice = "Each run starts the programs, so turn off what they load and the flow does not need"
	case most == flow:
		advice = "Each run plays the whole flow. Use -cpuprofile to look for one costly call, such as a password hash. " +
			"Otherwise divide the flow, or move its first steps to Setup"
	case most == compare:
		advice = "Each run reads all stored data several times, so begin with fewer records"
	default:
		advice = "Each poll costs time, so lower Service.Recovery or poll less often"
	}
	if inStart != "" && 3*start > total {
		advice = inStart + ". " + advice
	}
	const format = "time: %d%% in the start and Setup, %d%% in the requests and their faults, %d%% in waiting for the state to settle, %d%% in comparing it. %s"
	return fmt.Sprintf(format, 100*start/total, 100*flow/total, 100*wait/total, 100*compare/total, advice)
}
