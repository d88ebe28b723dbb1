package expr

import (
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/sim/mongosim/internal/bsonval"
)

// The stage $group and its accumulators. Source: manual, "$group". Groups come in the order in
// which they were first met; MongoDB promises none.

// accumulator gathers the values of a group.
type Accumulator interface {
	Add(v any) error
	Result() any
}

var Accumulators = map[string]func() Accumulator{
	"$sum":          func() Accumulator { return &sum{total: int32(0)} },
	"$avg":          func() Accumulator { return &average{sum: sum{total: int32(0)}} },
	"$min":          func() Accumulator { return &best{sign: -1} },
	"$max":          func() Accumulator { return &best{sign: 1} },
	"$first":        func() Accumulator { return &end{} },
	"$last":         func() Accumulator { return &end{last: true} },
	"$push":         func() Accumulator { return &list{} },
	"$addToSet":     func() Accumulator { return &list{distinct: true} },
	"$mergeObjects": func() Accumulator { return &merger{} },
	"$count":        func() Accumulator { return &sum{total: int32(0)} },
}

// sum ignores what is not a number.
type sum struct{ total any }

func (s *sum) Add(v any) (err error) {
	if bsonval.ClassOf(v) == bsonval.ClassNumber {
		s.total, err = bsonval.Total(s.total, v)
	}
	return err
}

func (s *sum) Result() any { return s.total }

type average struct {
	sum
	count int64
}

func (a *average) Add(v any) error {
	if bsonval.ClassOf(v) == bsonval.ClassNumber {
		a.count++
	}
	return a.sum.Add(v)
}

func (a *average) Result() any {
	if a.count == 0 {
		return nil
	}
	if total, ok := bsonval.Float(a.total); ok {
		return total / float64(a.count)
	}
	if mean, err := bsonval.Decimally(a.total, a.count, bsonval.DivideScaled); err == nil {
		return mean
	}
	return a.total // it is infinite
}

// best keeps the smallest or the largest.
type best struct {
	sign  int
	value any
}

func (b *best) Add(v any) error {
	if !bsonval.Absent(v) && (b.value == nil || bsonval.Compare(v, b.value)*b.sign > 0) {
		b.value = v
	}
	return nil
}

func (b *best) Result() any { return b.value }

// end keeps the first or the last.
type end struct {
	last, any bool
	value     any
}

func (e *end) Add(v any) error {
	if bsonval.IsMissing(v) {
		v = nil
	}
	if e.last || !e.any {
		e.value, e.any = v, true
	}
	return nil
}

func (e *end) Result() any { return e.value }

type list struct {
	distinct bool
	values   bson.A
}

func (l *list) Add(v any) error {
	if bsonval.IsMissing(v) || l.distinct && slices.ContainsFunc(l.values, func(o any) bool { return bsonval.Equal(o, v) }) {
		return nil
	}
	l.values = append(l.values, v)
	return nil
}

func (l *list) Result() any { return append(bson.A{}, l.values...) }

type merger struct{ merged bson.D }

func (m *merger) Add(v any) error {
	merged, err := EvaluateMergeObjects("$mergeObjects", []any{m.merged, v})
	if err == nil {
		m.merged = merged.(bson.D)
	}
	return err
}

func (m *merger) Result() any { return append(bson.D{}, m.merged...) }
