// Package commands derives mutants from the commands that the engine sends: one without each
// condition of each filter, one that changes each flag or option, one that skips each write, and
// one that loses each error.
//
// Nobody lists them, so a new condition has its mutant as soon as a run sends it. They wrap the
// store and need no build, so hundreds of them fit into a test.
package commands

import (
	"context"
	"runtime"
	"slices"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
)

// Kind says what a mutant does.
type Kind string

// The kinds of mutant.
const (
	DropsCondition Kind = "without"
	ChangesOption  Kind = "another"
	SkipsWrite     Kind = "skipped"
	LosesError     Kind = "error lost"
)

// Mutant is the engine with one of its checks or writes removed.
type Mutant struct {
	Kind  Kind
	Point store.Point
	// Target is the filter that loses a condition, the write, or the step with its sender.
	Target string
	// Condition is the one that it drops, or the option that it changes.
	Condition string
	// OfWrite says that the mutant skips a write, or drops one of its conditions.
	OfWrite bool

	setsField bool // the condition is an upsert's equality, which a new document gets as a field
}

// String is the mutant's name.
func (m Mutant) String() string {
	return strings.TrimSpace(m.Target + ": " + string(m.Kind) + " " + m.Condition)
}

// Of lists the mutants of a command's filters and of its write.
func Of(c store.Command) (all []Mutant) {
	add := func(m Mutant) {
		m.OfWrite = c.Kind.Writes()
		if !slices.Contains(all, m) { // a batch repeats its filter
			all = append(all, m)
		}
	}
	changeFilters(c, func(f filter) bson.D {
		for _, condition := range f.conditions {
			_, hasOperator := condition.Value.(bson.D)
			add(Mutant{
				Kind: DropsCondition, Point: c.Point, Target: f.name, Condition: conditionName(condition),
				setsField: isUpsert(&c) && !hasOperator,
			})
		}
		return f.conditions
	})
	if c.Kind.Writes() {
		add(Mutant{Kind: SkipsWrite, Point: c.Point, Target: writeName(c)})
	}
	for _, o := range options {
		if o.applies(c) {
			all = append(all, Mutant{Kind: ChangesOption, Point: c.Point, Target: writeName(c), Condition: o.name})
		}
	}
	return all
}

// writeName is the name of a write's first filter, if it has one.
func writeName(c store.Command) string {
	part := c
	if parts := c.Parts(); len(parts) > 0 {
		part = parts[0]
	}
	return strings.TrimSuffix(filterName(string(c.Point), place(c.Kind, part.Multi, c.Collection), part.Filter), " {}")
}

// changed returns the command as a mutant sends it that drops a condition or changes an option.
func (m Mutant) changed(c store.Command) store.Command {
	if m.Kind == ChangesOption {
		if o := optionNamed(m.Condition); writeName(c) == m.Target && o.applies(c) {
			return o.change(c)
		}
		return c
	}
	return changeFilters(c, func(f filter) bson.D {
		if f.name != m.Target {
			return f.conditions
		}
		return slices.DeleteFunc(slices.Clone(f.conditions), func(e bson.E) bool { return conditionName(e) == m.Condition })
	})
}

const enginePackages = "github.com/fencepost-sim/fencepost/engine/internal/"

// losingError returns the mutant that loses the error of a command which the caller is sending.
// Several functions can send one step, and each has to handle its failure. ok says that the sender
// belongs to the workers or to recovery.
func losingError(point store.Point) (m Mutant, ok bool) {
	var counters [32]uintptr
	frames := runtime.CallersFrames(counters[:runtime.Callers(0, counters[:])])
	for more := true; more; {
		var frame runtime.Frame
		frame, more = frames.Next()
		function, inEngine := strings.CutPrefix(frame.Function, enginePackages)
		sender, _, _ := strings.Cut(function, ".")
		if inEngine && sender != "process" { // which only passes commands on
			m = Mutant{Kind: LosesError, Point: point, Target: string(point) + " in " + plainName(function)}
			return m, sender == "executor" || sender == "maintenance"
		}
	}
	return m, false
}

// plainName turns "executor.(*execution).snooze.func1" into "executor.snooze". The compiler names
// closures after the functions into which it has inlined them, so only the last name is reliable.
func plainName(function string) string {
	names := strings.Split(function, ".")
	last := len(names) - 1
	for strings.Trim(strings.TrimPrefix(names[last], "func"), "0123456789") == "" {
		last--
	}
	name, _, _ := strings.Cut(names[last], "-") // the body of a range over a function
	return names[0] + "." + name
}

// Plant returns the store of a process that has the mutant.
func (m Mutant) Plant(_ string, inner store.Store) store.Store { return mutated{inner, m} }

// FakesReply reports whether the mutant makes up a reply. A check of the store's replies would
// notice that, but not the same bug in the engine's source.
func (m Mutant) FakesReply() bool {
	return m.Kind == SkipsWrite || m.Kind == LosesError || m.Condition == "ReturnBefore"
}

type mutated struct {
	store.Store
	mutant Mutant
}

func (s mutated) Run(ctx context.Context, c store.Command) (store.Reply, error) {
	m := s.mutant
	if c.Point != m.Point {
		return s.Store.Run(ctx, c)
	}
	switch {
	case m.Kind == DropsCondition, m.Kind == ChangesOption:
		c = m.changed(c)
	case m.Kind == SkipsWrite && writeName(c) == m.Target:
		return store.Reply{}, nil
	}
	reply, err := s.Store.Run(ctx, c)
	if err != nil && m.Kind == LosesError {
		if here, _ := losingError(c.Point); here == m {
			return reply, nil
		}
	}
	return reply, err
}
