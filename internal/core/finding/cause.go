package finding

// One cause often shows as many failures: in several tests, or in each call that waits for a lock.

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/faults"
)

// Cause is what a shrunk failure needs.
type Cause struct {
	// Title names it in a few words, with its lines.
	Title string
	// Keys identify it: two failures that share any key have the same cause.
	Keys  []string
	Place Place
	// InCall says that a goroutine has to stop in the middle of a call of the code under test.
	InCall bool `json:",omitempty"`
	// Size counts the switches and faults.
	Size int `json:",omitempty"`
}

// Place says where the evidence of a failure is. Only the first value is a verdict.
type Place int

const (
	// InCode is a data race, a panic or a deadlock in the code under test, for which no timer of a
	// test has to expire.
	InCode Place = iota
	// CodeOrTest is any other failure that is in the code under test, or holds a goroutine there.
	CodeOrTest
	// InTest holds no goroutine in the code under test.
	InTest
)

// NeedsNothing stands for the title of a cause that has none.
const NeedsNothing = "no fault or named switch"

// The verdicts on whose fault a failure is.
const (
	InTheCode    = "in the code"
	InCodeOrTest = "code or test"
)

// Verdict returns InTheCode or InCodeOrTest.
func (c Cause) Verdict() string {
	if c.Place == InCode {
		return InTheCode
	}
	return InCodeOrTest
}

// Same reports whether two failures have one cause.
func (c Cause) Same(other Cause) bool {
	return slices.ContainsFunc(c.Keys, func(key string) bool { return slices.Contains(other.Keys, key) })
}

// Compare orders causes by how much of their evidence is in the code under test.
func (c Cause) Compare(other Cause) int {
	switch {
	case c.Place != other.Place:
		return cmp.Compare(c.Place, other.Place)
	case c.InCall == other.InCall:
		return 0
	case c.InCall:
		return -1
	}
	return 1
}

// CauseOf returns the cause of a shrunk failure.
func CauseOf(f *Failure, story Story) Cause {
	n := needsOf(f, story)
	return Cause{
		Title:  n.title(),
		Keys:   n.keys(),
		Place:  n.place(),
		InCall: n.inCall(),
		Size:   n.size(),
	}
}

// needs is what a shrunk failure needs, and what it shows.
type needs struct {
	Violation
	// Way is that of the failure.
	Way   string
	story Story
	// faults has the faults of the plan, and its workload if there is any fault. The story has its
	// pauses.
	faults   faults.Plan
	workload *faults.Workload
}

func needsOf(f *Failure, story Story) needs {
	plan := f.Outcome.Plan
	n := needs{Violation: f.Violation, Way: strings.Join(f.Roles(), " "), story: story, workload: plan.Workload}
	for _, fault := range plan.Faults {
		if fault.Kind != faults.Pause {
			n.faults.Faults = append(n.faults.Faults, fault)
			n.faults.Workload = plan.Workload
		}
	}
	return n
}

func (n needs) size() int { return len(n.story.Holds) + len(n.faults.Faults) }

func (n needs) inCall() bool {
	return slices.ContainsFunc(n.story.Holds, func(h Hold) bool { return h.Inside })
}

func (n needs) place() Place {
	switch {
	case n.InCode && n.Explicit && n.Caller == "":
		return CodeOrTest // no other code has called the function that panics, so it may be a watchdog
	case n.InCode && !n.Expired.OfTest:
		return InCode
	case n.InCode, slices.ContainsFunc(n.story.Holds, func(h Hold) bool { return h.depth() > inTest }):
		return CodeOrTest
	}
	return InTest
}

// parts names the decisive switch and the faults.
func (n needs) parts() []string {
	var parts []string
	if i := n.story.Decisive(); i >= 0 {
		parts = append(parts, n.story.Holds[i].window())
	}
	for _, fault := range n.faults.Faults {
		if fault.Point == "" {
			parts = append(parts, string(fault.Kind))
		} else {
			parts = append(parts, fmt.Sprint(fault.Kind, " at ", fault.Point))
		}
	}
	return parts
}

func (n needs) title() string {
	const maxParts = 2
	parts := n.parts()
	shown := parts[:min(maxParts, len(parts))]
	title := strings.Join(shown, ", and ")
	switch {
	case n.Lock != "":
		return n.Lock
	case n.size() == 0 && n.WaitsAt != "" && n.workload != nil:
		return "a wait at " + n.WaitsAt
	case n.size() == 0 && len(n.story.Choices) > 0:
		return n.story.Choices[0].String()
	case len(shown) > 0 && n.size() > len(shown):
		return fmt.Sprintf("%s, and %d more in its plan", title, n.size()-len(shown))
	}
	return title
}

// key joins parts, in any order, with the faults. Without the lines of its calls, only the very
// same fault and operations are surely one cause.
func (n needs) key(parts ...string) string {
	return strings.Join(slices.Compact(slices.Sorted(slices.Values(parts))), "\n") + "\n" + n.faults.String()
}

func (n needs) keys() []string {
	where := cmp.Or(n.Site, n.Test, Pattern(n.Process))
	symptom := strings.Join([]string{n.Property, n.story.Failed.Path, where, n.Caller, Pattern(n.Subject), string(n.Window)}, "\n")
	var keys, lines, functions []string
	for _, h := range n.story.Holds {
		// Two functions can misuse the same correct accessors.
		function := h.Via.Function + " " + h.At().Function
		functions = append(functions, function)
		lines = append(lines, function+" "+h.At().String())
	}
	if len(lines) > 0 {
		// A window may span several lines of a function, and each of them shows the same symptom.
		keys = append(keys, n.key(lines...), symptom+n.key(functions...))
	} else if len(n.faults.Faults) > 0 && n.workload == nil && n.Site != "" {
		keys = append(keys, n.Site+n.key())
	}
	// One assertion may catch the bugs of several windows, or of several kinds of process.
	if n.Site != "" && n.Lock == "" && (n.InCode || !n.inCall()) {
		keys = append(keys, symptom+"\n"+n.Way)
	}
	if i := n.story.Decisive(); i >= 0 && n.story.Holds[i].Inside {
		keys = append(keys, n.key(n.parts()...))
	}
	// One blocked call shows as a hang, then as a leak, and at last as a deadlock.
	if n.WaitsAt != "" && n.workload != nil {
		parts := append(n.parts(), "a wait at "+n.WaitsAt)
		for _, op := range n.workload.Ops {
			parts = append(parts, op.Name)
		}
		keys = append(keys, n.key(parts...))
	}
	if n.Lock != "" {
		keys = append(keys, n.Lock)
	}
	return keys
}

// How deep in the code under test a goroutine is held.
const (
	inTest = iota
	inCode
	inCall
)

func (h Hold) depth() int {
	switch {
	case h.Inside:
		return inCall
	case h.At().UnderTest:
		return inCode
	}
	return inTest
}

// Where says where the goroutine of a hold has stopped.
func (h Hold) Where() string {
	switch h.depth() {
	case inCall:
		return fmt.Sprintf("a goroutine was held in the middle of a call of the code, at %s", h.At())
	case inCode:
		return fmt.Sprintf("a goroutine was held in the code, at %s", h.At())
	}
	if h.At().InTest {
		return fmt.Sprintf("a goroutine was held in the test, at %s", h.At())
	}
	return fmt.Sprintf("a goroutine was held in a dependency, at %s", h.At())
}

// Decisive returns the index of the last hold that is deepest in the code under test, or -1. The
// others usually just lead up to it.
func (s Story) Decisive() int {
	best := -1
	for i, h := range s.Holds {
		if best < 0 || h.depth() >= s.Holds[best].depth() {
			best = i
		}
	}
	return best
}

func (h Hold) window() string {
	text := fmt.Sprintf("a switch between %s and %s", h.From, h.To)
	if h.From.Line == 0 || h.To.Line == 0 || h.From == h.To {
		text = "a switch at " + h.At().String()
	}
	if h.Via.Line > 0 {
		text += ", in " + h.Via.Function
	}
	return text
}

// ByCause groups items, and ranks the groups: causes in the code under test come first, and of
// those the simplest. Each group begins with its best example.
func ByCause[T any](items []T, causeOf func(T) Cause) (groups [][]T) {
	rank := func(a, b T) int {
		return cmp.Or(causeOf(a).Compare(causeOf(b)), causeOf(a).Size-causeOf(b).Size)
	}
	for _, item := range slices.SortedStableFunc(slices.Values(items), rank) {
		// Only the best example counts, so that a chain of partial matches merges nothing.
		i := slices.IndexFunc(groups, func(group []T) bool { return causeOf(group[0]).Same(causeOf(item)) })
		if i < 0 {
			i, groups = len(groups), append(groups, nil)
		}
		groups[i] = append(groups[i], item)
	}
	return groups
}
