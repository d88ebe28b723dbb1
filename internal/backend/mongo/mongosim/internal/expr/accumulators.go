package expr

import (
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
)

// The accumulators of $group. Source: manual, "$group". Groups are returned in order of first
// appearance; MongoDB guarantees no order.

// Accumulator aggregates the values of a group.
type Accumulator interface {
	Add(v any) error
	Result() any
}

// Accumulators maps an accumulator's name to its constructor.
var Accumulators = map[string]func() Accumulator{
	"$sum":          func() Accumulator { return &sum{total: int32(0)} },
	"$avg":          func() Accumulator { return &average{sum: sum{total: int32(0)}} },
	"$min":          func() Accumulator { return &extremum{sign: -1} },
	"$max":          func() Accumulator { return &extremum{sign: 1} },
	"$first":        func() Accumulator { return &firstOrLast{} },
	"$last":         func() Accumulator { return &firstOrLast{last: true} },
	"$push":         func() Accumulator { return &list{} },
	"$addToSet":     func() Accumulator { return &list{distinct: true} },
	"$mergeObjects": func() Accumulator { return &merger{} },
	"$count":        func() Accumulator { return &sum{total: int32(0)} },
}

// sum ignores non-numeric values.
type sum struct{ total any }

func (s *sum) Add(v any) (err error) {
	if bsonval.ClassOf(v) == bsonval.ClassNumber {
		s.total, err = bsonval.AddToSum(s.total, v)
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
	if mean, err := bsonval.CalculateDecimal(a.total, a.count, bsonval.DivideScaled); err == nil {
		return mean
	}
	return a.total // it is infinite
}

// extremum keeps the minimum or maximum.
type extremum struct {
	sign  int
	value any
}

func (b *extremum) Add(v any) error {
	if !bsonval.IsNullish(v) && (b.value == nil || bsonval.Compare(v, b.value)*b.sign > 0) {
		b.value = v
	}
	return nil
}

func (b *extremum) Result() any { return b.value }

// firstOrLast keeps the first or the last value.
type firstOrLast struct {
	last, seen bool
	value      any
}

func (e *firstOrLast) Add(v any) error {
	if bsonval.IsMissing(v) {
		v = nil
	}
	if e.last || !e.seen {
		e.value, e.seen = v, true
	}
	return nil
}

func (e *firstOrLast) Result() any { return e.value }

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
