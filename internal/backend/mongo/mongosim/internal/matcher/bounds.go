package matcher

import (
	"slices"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/expr"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

// Span is a range of one index key component, in ascending encoding. A bound may be a class byte
// alone, which sorts below all values of that class.
type Span struct {
	low, high         string
	lowOpen, highOpen bool
}

const (
	lowest  = "\x00" // below every encoding
	highest = "\x80" // above every ascending encoding
)

func (s Span) isPoint() bool { return s.low == s.high && !s.lowOpen && !s.highOpen }

// Predicate is a filter's constraint on one path: every matching document has a key for that path
// in one of the spans.
type Predicate struct {
	Path  string
	Spans []Span // sorted
	// Points is true if all spans are single values.
	Points bool
	// Aggregation is true if the predicate comes from $expr, which does not expand arrays.
	Aggregation bool
	// Missing is true if it can match a document without the field, which a sparse index omits.
	Missing bool
}

// Predicates appends the predicates that the filter implies. env supplies $$NOW.
func Predicates(out []Predicate, nodes []Node, env *expr.Env) []Predicate {
	for i := range nodes {
		n := &nodes[i]
		switch n.Op {
		case OpAnd:
			out = Predicates(out, n.Children, env)
		case OpOr:
			out = appendHulls(out, n, env)
		case opExpr:
			out = appendAggregation(out, n.Expr, env)
		case OpEq, opGt, opGte, opLt, OpLte, opIn:
			if p, ok := n.predicate(); ok {
				out = append(out, p)
			}
		}
	}
	return out
}

func pointAt(v any) Span {
	key := bsonval.KeyOf(v)
	return Span{low: key, high: key}
}

func (n *Node) predicate() (Predicate, bool) {
	p := Predicate{Path: n.Path}
	switch n.Op {
	case OpEq:
		if bsonval.ClassOf(n.Value) == bsonval.ClassArray {
			return p, false // the index holds the elements, not the array
		}
		p.Spans, p.Points, p.Missing = []Span{pointAt(n.Value)}, true, n.Value == nil
	case opIn:
		if n.details != nil {
			return p, false
		}
		for _, v := range n.Value.(bson.A) {
			if bsonval.ClassOf(v) == bsonval.ClassArray {
				return p, false
			}
			p.Spans = append(p.Spans, pointAt(v))
			p.Missing = p.Missing || v == nil
		}
		slices.SortFunc(p.Spans, func(a, b Span) int { return strings.Compare(a.low, b.low) })
		p.Spans, p.Points = slices.Compact(p.Spans), true
	default:
		switch c := bsonval.ClassOf(n.Value); c {
		case bsonval.ClassArray:
			return p, false
		case bsonval.ClassNull:
			if n.Op == opGte || n.Op == OpLte { // the same as equality
				p.Spans, p.Points, p.Missing = []Span{pointAt(nil)}, true, true
				return p, true
			}
			return p, false
		case bsonval.ClassMinKey, bsonval.ClassMaxKey:
			p.Spans, p.Missing = []Span{RangeOf(n.Op, n.Value, lowest, highest)}, true
		default:
			p.Spans = []Span{RangeOf(n.Op, n.Value, string([]byte{byte(c)}), string([]byte{byte(c) + 1}))}
		}
	}
	return p, true
}

// RangeOf returns the span of a comparison within the type bracket [low, high).
func RangeOf(op operator, v any, low, high string) Span {
	s := Span{low: low, high: high, highOpen: true}
	switch op {
	case opGt:
		s.low, s.lowOpen = bsonval.KeyOf(v), true
	case opGte:
		s.low = bsonval.KeyOf(v)
	case opLt:
		s.high = bsonval.KeyOf(v)
	case OpLte:
		s.high, s.highOpen = bsonval.KeyOf(v), false
	}
	return s
}

// appendHulls appends one enclosing range for each path that every branch of an $or constrains.
func appendHulls(out []Predicate, or *Node, env *expr.Env) []Predicate {
	var common []Predicate
	for i := range or.Children {
		branch := Predicates(nil, or.Children[i].Children, env)
		for j := range branch {
			branch[j] = branch[j].Hull()
		}
		if i == 0 {
			common = branch
			continue
		}
		common = joinHulls(common, branch)
	}
	return append(out, common...)
}

func joinHulls(common, branch []Predicate) []Predicate {
	var joined []Predicate
	for _, p := range common {
		i := slices.IndexFunc(branch, func(q Predicate) bool { return q.Path == p.Path })
		if i < 0 {
			continue
		}
		a, b := p.Spans[0], branch[i].Spans[0]
		s := a
		if b.low < a.low || b.low == a.low && a.lowOpen {
			s.low, s.lowOpen = b.low, b.lowOpen
		}
		if b.high > a.high || b.high == a.high && a.highOpen {
			s.high, s.highOpen = b.high, b.highOpen
		}
		joined = append(joined, Predicate{Path: p.Path, Spans: []Span{s}, Points: s.isPoint(),
			Aggregation: p.Aggregation || branch[i].Aggregation, Missing: p.Missing || branch[i].Missing})
	}
	return joined
}

// Hull returns the predicate widened to one span that encloses all its spans.
func (p Predicate) Hull() Predicate {
	if len(p.Spans) > 1 {
		first, end := p.Spans[0], p.Spans[len(p.Spans)-1]
		p.Spans = []Span{{low: first.low, lowOpen: first.lowOpen, high: end.high, highOpen: end.highOpen}}
		p.Points = false
	}
	if len(p.Spans) == 0 { // $in: [] matches nothing
		p.Spans = []Span{{low: highest, high: lowest}}
		p.Points = false
	}
	return p
}

var flipped = map[string]string{"$eq": "$eq", "$gt": "$lt", "$gte": "$lte", "$lt": "$gt", "$lte": "$gte"}

// appendAggregation appends the predicates of $expr. Since MongoDB 5.0, a comparison of a field
// with a constant may use an index. It compares across types, and missing sorts lowest. Source:
// manual, "$expr", "Behavior". Earlier versions did so only for $eq
// (src/mongo/db/matcher/rewrite_expr.cpp).
func appendAggregation(out []Predicate, e *expr.Expression, env *expr.Env) []Predicate {
	if e.Kind != expr.KindCall {
		return out
	}
	if e.Function.Name == "$and" {
		for i := range e.Args {
			out = appendAggregation(out, &e.Args[i], env)
		}
		return out
	}
	name := e.Function.Name
	if flipped[name] == "" || env.Before50 && name != "$eq" {
		return out
	}
	field, bound := &e.Args[0], &e.Args[1]
	if !field.IsField() {
		field, bound, name = bound, field, flipped[name]
	}
	if !field.IsField() || !bound.IsFixed() {
		return out
	}
	v, err := bound.Evaluate(nil, env)
	if err != nil || bsonval.ClassOf(v) == bsonval.ClassArray || bsonval.ClassOf(v) == bsonval.ClassUndefined ||
		bsonval.ClassOf(v) == bsonval.ClassNull {
		return out
	}
	p := Predicate{Path: strings.Join(field.Path, "."), Aggregation: true, Missing: name == "$lt" || name == "$lte"}
	if name == "$eq" {
		p.Spans, p.Points = []Span{pointAt(v)}, true
	} else {
		p.Spans = []Span{RangeOf(comparisons[name], v, lowest, highest)}
	}
	return append(out, p)
}

// Implies reports whether every document that matches the filter, whose predicates are given, also
// matches a partial index's filter. False negatives are possible. Source: manual, "Partial
// Indexes", "Query Coverage".
func Implies(filter []Node, predicates []Predicate, partial *Node) bool {
	switch partial.Op {
	case OpAnd:
		for i := range partial.Children {
			if !Implies(filter, predicates, &partial.Children[i]) {
				return false
			}
		}
		return true
	case OpOr:
		for i := range partial.Children {
			if Implies(filter, predicates, &partial.Children[i]) {
				return true
			}
		}
		return false
	case OpExists:
		return hasCondition(filter, partial) || slices.ContainsFunc(predicates, func(p Predicate) bool {
			return p.Path == partial.Path && !p.Missing && !p.Aggregation
		})
	case opType:
		return hasCondition(filter, partial)
	}
	want, ok := partial.predicate()
	if !ok {
		return hasCondition(filter, partial)
	}
	return slices.ContainsFunc(predicates, func(p Predicate) bool {
		return p.Path == partial.Path && !p.Aggregation && p.within(want)
	})
}

// within reports whether each span of p lies in a span of o.
func (p Predicate) within(o Predicate) bool {
	for _, s := range p.Spans {
		if !slices.ContainsFunc(o.Spans, func(t Span) bool {
			low := t.low < s.low || t.low == s.low && (!t.lowOpen || s.lowOpen)
			high := t.high > s.high || t.high == s.high && (!t.highOpen || s.highOpen)
			return low && high
		}) {
			return false
		}
	}
	return true
}

// hasCondition reports whether the filter contains an identical condition.
func hasCondition(filter []Node, want *Node) bool {
	return slices.ContainsFunc(filter, func(n Node) bool {
		if n.Op == OpAnd {
			return hasCondition(n.Children, want)
		}
		return n.Op == want.Op && n.Path == want.Path && bsonval.Identical(n.Value, want.Value) &&
			(n.Op != opType || slices.Equal(n.types, want.types))
	})
}

// CheckPartial rejects conditions that a partial index does not support. Source: manual, "Partial
// Indexes".
func CheckPartial(n *Node) error {
	switch n.Op {
	case OpAnd, OpOr:
		for i := range n.Children {
			if err := CheckPartial(&n.Children[i]); err != nil {
				return err
			}
		}
		return nil
	case OpEq, opGt, opGte, opLt, OpLte, opIn, OpExists, opType:
		if n.Op != opIn || n.details == nil {
			return nil
		}
	}
	return mongoerr.New(mongoerr.CannotCreateIndex,
		"Expression not supported in partial index: only $eq, $in, $exists: true, $gt, $gte, $lt, $lte, "+
			"$type, $and and $or are")
}

// Intersect returns the intersection of two spans.
func (s Span) Intersect(t Span) Span {
	if t.low > s.low || t.low == s.low && t.lowOpen {
		s.low, s.lowOpen = t.low, t.lowOpen
	}
	if t.high < s.high || t.high == s.high && t.highOpen {
		s.high, s.highOpen = t.high, t.highOpen
	}
	return s
}

// AppendMissingPredicates appends a predicate for each {$exists: false}. An index stores null for a
// missing field.
func AppendMissingPredicates(out []Predicate, nodes []Node) []Predicate {
	for i := range nodes {
		switch n := &nodes[i]; {
		case n.Op == OpAnd:
			out = AppendMissingPredicates(out, n.Children)
		case n.Op == opNot && len(n.Children) == 1 && n.Children[0].Op == OpExists:
			out = append(out, Predicate{Path: n.Children[0].Path, Spans: []Span{pointAt(nil)}, Points: true, Missing: true})
		}
	}
	return out
}
