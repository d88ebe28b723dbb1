package crashtable

// Generated workloads. A workload is a few operations of one kind, which are lines of the plan:
//
//	scene generated
//	op send process=observer goroutine=1 to=1 gives-up=1
//
// Each field is a number whose simplest value is 0, so the shrinker needs to know none of them.

import (
	"fmt"
	"slices"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/search"
)

const (
	// Generated is the scene whose workload the plan lists.
	Generated = "generated"
	// Observer is the process that drives and judges a run.
	Observer = "observer"
	// Client is the process that sends the requests of an application.
	Client = "client"

	// The table runs every workload with at most smallOps operations, whose values and number add
	// up to at most smallSize. Most bugs need only a few (Mohan et al., "Finding Crash-Consistency
	// Bugs with Bounded Black-Box Crash Testing", OSDI 2018).
	smallOps, smallSize = 3, 5
	// randomOps bounds a workload of the search.
	randomOps = 8
)

// Grammar describes the operation of a subject.
type Grammar struct {
	Name   string
	Fields []Field
}

// Field is an argument of an operation.
type Field struct {
	Name string
	// Small is the largest value that the table combines with others, and Most the largest of all.
	Small, Most int64
	// Relative says that the field relates an operation to earlier ones, so the first has none.
	Relative bool
}

// Op has the values of an operation, by their names.
type Op map[string]int

func (g Grammar) op() faults.Op { return faults.Op{Name: g.Name, Process: Observer, Goroutine: 1} }

func with(op faults.Op, field Field, value int64) faults.Op {
	if value > 0 {
		op.Values = append(slices.Clip(op.Values), faults.Value{Name: field.Name, Number: value})
	}
	return op
}

func sizeOf(ops ...faults.Op) (size int64) {
	for _, op := range ops {
		size++
		for _, value := range op.Values {
			size += value.Number
		}
	}
	return size
}

// smallVariants lists the operations whose values are all small.
func (g Grammar) smallVariants(first bool) []faults.Op {
	all := []faults.Op{g.op()}
	for _, field := range g.Fields {
		if field.Relative && first {
			continue
		}
		for _, op := range all {
			for value := range field.Small {
				all = append(all, with(op, field, value+1))
			}
		}
	}
	return all
}

// Small lists the workloads of the table: a single operation with the largest value of each field,
// and then all small workloads by their size.
func (g Grammar) Small() []*faults.Workload {
	var extremes, small []*faults.Workload
	for _, field := range g.Fields {
		if field.Most > field.Small && !field.Relative {
			extremes = append(extremes, &faults.Workload{Ops: []faults.Op{with(g.op(), field, field.Most)}})
		}
	}
	var extend func(prefix []faults.Op)
	extend = func(prefix []faults.Op) {
		for _, op := range g.smallVariants(len(prefix) == 0) {
			if ops := append(slices.Clip(prefix), op); len(ops) <= smallOps && sizeOf(ops...) <= smallSize {
				small = append(small, &faults.Workload{Ops: ops})
				extend(ops)
			}
		}
	}
	extend(nil)
	slices.SortStableFunc(small, func(a, b *faults.Workload) int { return int(sizeOf(a.Ops...) - sizeOf(b.Ops...)) })
	return append(extremes, small...)
}

// Random returns the plan of a longer workload. In one workload a field is left out, has one value
// throughout, or varies, since a bug often needs many operations that are alike.
func (g Grammar) Random(source search.Source) faults.Plan {
	ops := slices.Repeat([]faults.Op{g.op()}, 2+source.Below(randomOps-1, "operations"))
	for _, field := range g.Fields {
		const leftOut, varies = 0, 1
		mode := source.Below(3, "mode")
		if mode == leftOut {
			continue
		}
		var value int
		for i := range ops {
			if i == 0 || mode == varies {
				value = source.Below(int(field.Most)+1, field.Name)
			}
			ops[i] = with(ops[i], field, int64(value))
		}
	}
	return faults.Plan{Scene: Generated, Workload: &faults.Workload{Ops: ops}}
}

// OwnOps returns the operations of a workload that are the table's, and not the adapter's own.
func OwnOps(w *faults.Workload) []faults.Op {
	if w == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(w.Ops), func(op faults.Op) bool { return op.Process != Observer })
}

// GeneratedOps returns the operations of the run's plan.
func (r *Run) GeneratedOps() ([]Op, error) {
	if r.Scene != Generated && len(OwnOps(r.Workload)) > 0 {
		return nil, fmt.Errorf("an op of the process %s needs the line: scene %s", Observer, Generated)
	}
	return r.Subject.Grammar.parse(r.Workload)
}

func (g Grammar) parse(w *faults.Workload) ([]Op, error) {
	var names []string
	for _, field := range g.Fields {
		names = append(names, field.Name)
	}
	var ops []Op
	for _, listed := range OwnOps(w) {
		if listed.Name != g.Name {
			return nil, fmt.Errorf("the plan has the op %q, but this table has only %q", listed.Name, g.Name)
		}
		op := Op{}
		for _, value := range listed.Values {
			i := slices.Index(names, value.Name)
			if i < 0 {
				return nil, fmt.Errorf("op %s has no field %q; the fields are %q", g.Name, value.Name, names)
			}
			if most := g.Fields[i].Most; value.Number < 0 || value.Number > most {
				return nil, fmt.Errorf("op %s: %s must be from 0 to %d with this adapter and its claims", g.Name, value, most)
			}
			op[value.Name] = int(value.Number)
		}
		ops = append(ops, op)
	}
	return ops, nil
}

// When returns the field, or one that is always 0 if the claims do not allow it.
func (f Field) When(allowed bool) Field {
	if !allowed {
		return Field{Name: f.Name}
	}
	return f
}
