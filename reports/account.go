package reports

// What a page says first about a scenario that holds: what happened, and why that is correct.

import (
	"fmt"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/tables/page"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// guarantees has the IDs of convergence, fencing and the next attempt.
var guarantees = []string{"I2", "I3", "I6"}

// maxAccountEvents keeps the lanes near the top of the page.
const maxAccountEvents = 12

func accountOf(run *scenarios.Run, checks []Check, sentences []string) *page.Account {
	a := &page.Account{Repeat: explainRepeat(run)}
	for i := range run.Journal.Events {
		if sentences[i] != "" && isTurningPoint(&run.Journal.Events[i]) {
			a.Events = append(a.Events, i)
		}
	}
	if len(a.Events) > maxAccountEvents {
		a.Omitted = len(a.Events) - maxAccountEvents
		a.Events = a.Events[:maxAccountEvents]
	}
	isOther := func(c Check) bool { return !slices.Contains(guarantees, c.ID) }
	a.Guarantees = pageChecks(slices.DeleteFunc(slices.Clone(checks), isOther))
	return a
}

func isTurningPoint(event *journal.Event) bool {
	switch event.Kind {
	case journal.HandlerStarted, journal.EffectPerformed, journal.EffectForgotten:
		return true
	case journal.ErrorReported: // a late result that was refused leaves no write
		return strings.Contains(event.Data.(*journal.Problem).Error, engine.ErrLeaseLost.Error())
	case journal.Wrote:
		point := store.Point(event.Data.(*journal.Write).Point)
		return point == protocol.Reap || point == protocol.DeliverySucceed || point == protocol.DeliveryFail
	}
	return page.IsFaultEvent(event)
}

// explainRepeat says why a side effect may have happened more than once, or "" if none has.
func explainRepeat(run *scenarios.Run) string {
	most := 0
	for _, outcome := range scenarios.Outcomes(run.Journal) {
		most = max(most, outcome.Effects)
	}
	if most < 2 || run.Variant.Delivery == engine.AtMostOnce {
		return ""
	}
	return fmt.Sprintf("The side effect happened %d times, and at-least-once delivery allows that: an attempt "+
		"whose success was not recorded looks like one that did nothing. Each attempt has the same event ID, "+
		"so the receiver can use it as an idempotency key.", most)
}
