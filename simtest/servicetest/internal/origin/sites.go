package origin

import (
	"fmt"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/plan/injection"
)

// Which origins have one cause in the code.

// sites returns outcome.Symptom.Sites.
func (h harm) sites(severity outcome.Severity) []string {
	keys := h.sitesOfWrite()
	copied := slices.IndexFunc(h.run.Steps, func(s Step) bool { return s.Copies > 1 && !s.IsResent })
	switch {
	case severity == outcome.WrongWithoutFault && copied >= 0 && h.hungStep() == "":
		// The name joins the same harm in a contest.
		return append(keys, h.origin.Name(), oneCheck(h.run.Steps[copied].Route))
	case severity == outcome.Stuck && h.refusal() != nil && h.origin.Worker == "":
		return append(keys, fmt.Sprintln("it is refused after an early write", h.step.Route))
	}
	return keys
}

func oneCheck(route string) string { return fmt.Sprintln("two copies have passed one check", route) }

func (h harm) sitesOfWrite() (keys []string) {
	o, write := h.origin, h.items[0].write
	switch o.Shape {
	case outcome.Races:
		if o.Rival != itself {
			return nil
		}
		return write.sitesOfRace()
	case outcome.Resent, outcome.MeetsVersion:
		return nil
	case outcome.NeverExpires:
		return []string{fmt.Sprintln("key", o.Effect)}
	case outcome.Unrecorded:
		if path, _, hasQuery := strings.Cut(o.Step, "?"); hasQuery && h.refusal() != nil && h.step.IsRetryRefused { // one handler
			return []string{fmt.Sprintln("refused retry", path, h.isCompleted(), strings.TrimPrefix(o.Effect, o.Step))}
		}
		if h.refusal() == nil || !h.step.isRefusedOutright() || h.step.IsRetryRefused || h.run.Point == "" {
			return nil
		}
		// One middleware refuses every route in the same way, if its call fails.
		return []string{fmt.Sprintln("refusal", h.run.Point, strings.TrimPrefix(o.Effect, o.Step))}
	}
	if len(write.Code) > 0 {
		keys = append(keys, fmt.Sprintln("write", o.Place().Shape, write.Target, h.task.windowBefore(write)))
	}
	// A try that overlaps its retry passes the same check as a double click does.
	if o.Shape == outcome.Duplicates && o.Worker == "" && h.step.Tries > h.step.Copies && h.mayOutlastTry() {
		keys = append(keys, write.sitesOfRace()...)
	}
	// Wherever a helper fails whose error is ignored, it lacks its last write.
	if last := h.items[0].lastLost; o.Shape == outcome.Loses && h.told() == success && len(last.Code) > 0 {
		keys = append(keys, fmt.Sprintln("lost up to", o.Step, last.Code))
	}
	dies := h.ending.Cause().Kind == injection.Crash || h.ending.Cause().Kind == injection.Shutdown
	if o.Worker != "" && h.isLoss() && dies { // each later crash loses one effect fewer
		keys = append(keys, fmt.Sprintln("job", o.Step, o.Worker))
	}
	return keys
}

// windowBefore returns the stack of a write, up to the function that also makes the write before
// it. A fix belongs there, whichever route has called that function.
func (t Task) windowBefore(write Write) []outcome.Line {
	i := slices.IndexFunc(t.Writes, func(w Write) bool { return w.Effect == write.Effect && slices.Equal(w.Code, write.Code) })
	if i < 1 {
		return write.Code
	}
	own := apartFrom(write.Code, t.Writes[i-1].Code)
	if len(own) == 0 { // both are turns of a loop
		return write.Code
	}
	return own
}

// apartFrom returns a stack without the outer lines that it shares with another.
func apartFrom(own, other []outcome.Line) []outcome.Line {
	for len(own) > 0 && len(other) > 0 && own[len(own)-1] == other[len(other)-1] {
		own = own[:len(own)-1]
		other = other[:len(other)-1]
	}
	return own
}

// sitesOfRace joins the routes that act on the same read with the same statement.
func (w Write) sitesOfRace() []string {
	if len(w.Check) == 0 || len(w.Code) == 0 {
		return nil
	}
	return []string{fmt.Sprintln("race after", apartFrom(w.Check, w.Code), w.Code[0])}
}
