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
	// Size counts the switches and faults.
	Size int `json:",omitempty"`
}

// Place says whose fault a failure probably is. Causes are ranked by it.
type Place int

const (
	// InCode is a failure inside the code under test, or one that needs a window in a call of it.
	InCode Place = iota
	// CodeOrTest only needs the code to be slow. Its contract decides whether the test may rely on
	// the usual order.
	CodeOrTest
	// InTest needs no goroutine to stop in the code under test.
	InTest
)

// CauseOf returns the cause of a shrunk failure.
func CauseOf(f *Failure, story Story) Cause {
	v, plan := f.Violation, f.Outcome.Plan
	c, decisive := Cause{Place: InTest, Size: len(story.Holds)}, story.Decisive()
	if v.InCode {
		c.Place = InCode
	}
	var lines, functions, needs []string
	for _, h := range story.Holds {
		// Two functions can misuse the same correct accessors.
		function := h.Via.Function + " " + h.At().Function
		lines, functions = append(lines, fmt.Sprint(function, " ", h.At())), append(functions, function)
		c.Place = min(c.Place, h.place())
	}
	if decisive >= 0 {
		needs = append(needs, story.Holds[decisive].window())
	}
	// Without the lines of its calls, only the very same fault and operations are surely one cause.
	var rest faults.Plan
	for _, fault := range plan.Faults {
		if fault.Kind != faults.Pause {
			c.Size, rest.Workload = c.Size+1, plan.Workload
			rest.Faults, needs = append(rest.Faults, fault), append(needs, strings.TrimSuffix(fmt.Sprint(fault.Kind, " at ", fault.Point), " at "))
		}
	}
	key := func(parts []string) string {
		return strings.Join(slices.Compact(slices.Sorted(slices.Values(parts))), "\n") + "\n" + rest.String()
	}
	symptom := fmt.Sprintf("%s\n%s\n%s\n%s\n", v.Property, story.Failed.Path, cmp.Or(v.Site, v.Test, Pattern(v.Process)), v.Caller)
	if len(lines) > 0 {
		// A window may span several lines of a function, and each of them shows the same symptom.
		c.Keys = append(c.Keys, key(lines), symptom+Pattern(v.Subject)+key(functions))
	} else if len(rest.Faults) > 0 && plan.Workload == nil && v.Site != "" {
		c.Keys = append(c.Keys, v.Site+key(nil))
	}
	if v.Site != "" && (v.InCode || c.Place != InCode) && v.Lock == "" {
		c.Keys = append(c.Keys, symptom+Pattern(v.Subject))
	}
	if decisive >= 0 && story.Holds[decisive].Inside {
		c.Keys = append(c.Keys, key(needs))
	}
	// One blocked call shows as a hang, then as a leak, and at last as a deadlock.
	if v.WaitsAt != "" && plan.Workload != nil {
		parts := append([]string{"a wait at " + v.WaitsAt}, needs...)
		for _, op := range plan.Workload.Ops {
			parts = append(parts, op.Name)
		}
		c.Keys = append(c.Keys, key(parts))
	}
	switch c.Title = strings.Join(needs[:min(2, len(needs))], ", and "); {
	case v.Lock != "":
		c.Title, c.Keys = v.Lock, append(c.Keys, v.Lock)
	case c.Size == 0 && v.WaitsAt != "" && plan.Workload != nil:
		c.Title = "a wait at " + v.WaitsAt
	case c.Size > min(2, len(needs)) && len(needs) > 0:
		c.Title += fmt.Sprintf(", and %d more in its plan", c.Size-min(2, len(needs)))
	}
	return c
}

func (h Hold) place() Place {
	switch ofCode := h.At().UnderTest && entryOf(h.Callers).Line == 0; { // no test has called it
	case h.Inside && !(ofCode && h.Received): // to handle a message late is no window
		return InCode
	case ofCode:
		return CodeOrTest
	}
	return InTest
}

// Decisive returns the index of the last hold that is most clearly in the code under test, or -1.
// The others usually just lead up to it.
func (s Story) Decisive() int {
	best := -1
	for i, h := range s.Holds {
		if best < 0 || h.place() <= s.Holds[best].place() {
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
		return cmp.Or(cmp.Compare(causeOf(a).Place, causeOf(b).Place), causeOf(a).Size-causeOf(b).Size)
	}
	for _, item := range slices.SortedStableFunc(slices.Values(items), rank) {
		// Only the best example counts, so that a chain of partial matches merges nothing.
		i := slices.IndexFunc(groups, func(group []T) bool {
			return slices.ContainsFunc(causeOf(group[0]).Keys, func(key string) bool { return slices.Contains(causeOf(item).Keys, key) })
		})
		if i < 0 {
			i, groups = len(groups), append(groups, nil)
		}
		groups[i] = append(groups[i], item)
	}
	return groups
}
