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
	Keys []string
	// InCode says that it lies in the code under test, and not in a test.
	InCode bool `json:",omitempty"`
	// Size counts the switches and faults.
	Size int `json:",omitempty"`
}

// CauseOf returns the cause of a shrunk failure.
func CauseOf(f *Failure, story Story) Cause {
	v, plan := f.Violation, f.Outcome.Plan
	c := Cause{InCode: v.InCode, Size: len(story.Holds)}
	var lines, functions, needs []string
	// The earlier switches usually just lead up to the last window in the code under test.
	decisive := -1
	for i, h := range story.Holds {
		// Two functions can misuse the same correct accessors.
		function := h.Via.Function + " " + h.At().Function
		lines, functions = append(lines, fmt.Sprint(function, " ", h.At())), append(functions, function)
		if h.Inside || !c.InCode || decisive < 0 {
			decisive = i
		}
		c.InCode = c.InCode || h.Inside
	}
	if decisive >= 0 {
		needs = append(needs, story.Holds[decisive].window())
	}
	// Without the lines of its calls, only the very same fault and operations are surely one cause.
	rest := faults.Plan{Workload: plan.Workload}
	for _, fault := range plan.Faults {
		if fault.Kind != faults.Pause {
			c.Size++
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
	if v.Site != "" && (v.InCode || !c.InCode) && v.Lock == "" {
		c.Keys = append(c.Keys, symptom+Pattern(v.Subject))
	}
	if decisive >= 0 && story.Holds[decisive].Inside {
		c.Keys = append(c.Keys, key(needs))
	}
	switch c.Title = strings.Join(needs[:min(2, len(needs))], ", and "); {
	case v.Lock != "":
		c.Title, c.Keys = v.Lock, append(c.Keys, v.Lock)
	case c.Size > min(2, len(needs)) && len(needs) > 0:
		c.Title += fmt.Sprintf(", and %d more in its plan", c.Size-min(2, len(needs)))
	}
	return c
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
		one, other := causeOf(a), causeOf(b)
		if one.InCode != other.InCode {
			return map[bool]int{true: -1, false: 1}[one.InCode]
		}
		return one.Size - other.Size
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
