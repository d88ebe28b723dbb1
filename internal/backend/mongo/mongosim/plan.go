package mongosim

import (
	"slices"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/expr"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/matcher"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/updates"
)

// Plan describes how a command finds its documents.
type Plan struct {
	Index        string // the index, or "" for a scan of the collection
	KeysExamined int
	DocsExamined int
	Returned     int
	SortInMemory bool // no index provides the requested order
}

// query is the compiled filter, sort, limit and hint of a command.
type query struct {
	filter     matcher.Node
	predicates []matcher.Predicate // the filter's constraints on paths
	sort       []bsonval.KeyField
	natural    int // 1 or -1: {$natural: …}
	limit      int // 0 is no limit
	hint       string
	// hintKeys is a hint by key pattern.
	hintKeys bson.D
	at       *expr.Env

	resumable      bool               // a cursor may continue the scan
	streamed       *access            // the access to resume, if it needed no in-memory sort
	alreadyScanned func(*record) bool // records that earlier batches have covered, or nil
}

// access is an access path: one way to find the documents of a query.
type access struct {
	index     *index // nil for a scan of the collection
	intervals []matcher.Interval
	backward  bool
	ordered   bool // the scan yields the requested order
	merged    bool // a server would get the order by merging the intervals
	score     int

	lead    [maxLead]*matcher.Predicate // equalities on the leading fields
	leading int                         // number of them
	next    matcher.Span                // range on the field after them
	ranged  bool                        // whether next is set
}

// maxLead is the number of leading fields whose equalities are used.
const maxLead = 8

// smallCollection is the number of documents up to which a scan is quicker than choosing an index.
// That holds for sorted queries only: without a sort, the index decides the order.
const smallCollection = 8

// chooseAccess picks the index. A server races its candidate plans and caches the winner (manual,
// "Query Plans"). The model ranks them: an exact unique key first, then by the number of leading
// fields with equality, then whether the index provides the order, then whether the next field has
// a range, then by age.
func (c *collection) chooseAccess(q *query) (access, error) {
	scan := access{ordered: len(q.sort) == 0}
	if d := q.hintKeys; len(d) == 1 && d[0].Key == "$natural" {
		backward := bsonval.IsDescending(d[0].Value)
		if q.natural = 1; backward {
			q.natural = -1
		}
		return access{backward: backward, ordered: len(q.sort) == 0}, nil
	}
	if q.natural != 0 {
		return access{backward: q.natural < 0, ordered: true}, nil
	}
	q.predicates = matcher.Predicates(q.predicates, q.filter.Children, q.at)
	if c.size > largeCollection {
		q.predicates = matcher.AppendMissingPredicates(q.predicates, q.filter.Children)
	}
	if q.hinted() {
		i := slices.IndexFunc(c.indexes, func(x *index) bool {
			return !x.Hidden && (x.Name == q.hint || q.hint == "" && bsonval.CompareDocuments(x.Keys, q.hintKeys) == 0)
		})
		if i < 0 {
			return scan, hintError(q.hint + bsonval.Format(q.hintKeys))
		}
		if kind := c.indexes[i].kind; kind != "" {
			return scan, mongoerr.Unmodelled("a hint for a " + kind + " index")
		}
		if c.indexes[i].collation != nil {
			return scan, nil
		}
		a := c.indexes[i].planAccess(q)
		a.build()
		return a, nil
	}
	best := scan
	for _, x := range c.indexes {
		if x.Hidden || !x.coversQuery(q) {
			continue
		}
		if a := x.planAccess(q); a.score > best.score {
			best = a
		}
	}
	best.build()
	if c.size > largeCollection {
		best = c.race(q, best)
	}
	return best, nil
}

func (q *query) selection() updates.Selection { return updates.Selection{Filter: &q.filter, Env: q.at} }

func (q *query) hinted() bool { return q.hint != "" || len(q.hintKeys) > 0 }

func hintError(hint string) error {
	return mongoerr.New(mongoerr.BadValue,
		"error processing query: planner returned error :: caused by :: hint provided does not correspond "+
			"to an existing index (%s)", hint)
}

// coversQuery reports whether the index holds every document that the query can match.
func (x *index) coversQuery(q *query) bool {
	if x.collation != nil || x.kind != "" {
		return false // its keys are not the plain field values
	}
	if x.partial != nil && !matcher.Implies(q.filter.Children, q.predicates, x.partial) {
		return false
	}
	return !x.Sparse || slices.ContainsFunc(q.predicates, func(p matcher.Predicate) bool {
		return !p.Missing && !p.Aggregation && slices.ContainsFunc(x.fields, func(f bsonval.KeyField) bool { return f.Path == p.Path })
	})
}

// maxIntervals bounds the combinations of $in values. Source: the server's
// internalQueryMaxScansToExplode.
const maxIntervals = 200

// planAccess plans and scores a scan of the index. A score of zero means that the index is useless.
func (x *index) planAccess(q *query) access {
	a := access{index: x}
	combinations := 1
	for a.leading < min(len(x.fields), maxLead) {
		p := x.equality(q.predicates, x.fields[a.leading].Path)
		if p == nil || combinations*len(p.Spans) > maxIntervals {
			break
		}
		combinations *= len(p.Spans)
		a.lead[a.leading] = p
		a.leading++
		a.score += 10
	}
	if a.leading < len(x.fields) {
		if a.next, a.ranged = x.rangeOn(q.predicates, x.fields[a.leading].Path); a.ranged {
			a.score += 5
		}
	} else if x.unique() && combinations == 1 {
		a.score += 1000
	}
	a.order(q, combinations)
	return a
}

// order determines whether the scan yields the requested order.
func (a *access) order(q *query, combinations int) {
	if len(q.sort) == 0 {
		a.ordered = true
		return
	}
	if a.index.multikey {
		return // the first key scanned of a document need not be its sort key
	}
	if combinations == 1 {
		a.ordered, a.backward = a.providesOrder(q.sort, false)
	} else {
		a.merged, _ = a.providesOrder(q.sort, true)
	}
	if a.ordered || a.merged {
		a.score += 6
	}
}

// build computes the index intervals to scan.
func (a *access) build() {
	if a.index == nil {
		return
	}
	fields := a.index.fields
	prefixes := []string{""}
	for i := range a.leading {
		prefixes = matcher.ExtendPrefixes(prefixes, a.lead[i].Spans, fields[i].Descending)
	}
	a.intervals = make([]matcher.Interval, len(prefixes))
	for i, prefix := range prefixes {
		if a.ranged {
			a.intervals[i] = a.next.Interval(prefix, fields[a.leading].Descending)
		} else {
			a.intervals[i] = matcher.Interval{Start: prefix, End: prefix + bsonval.MaxSuffix}
		}
	}
	slices.SortFunc(a.intervals, func(x, y matcher.Interval) int { return strings.Compare(x.Start, y.Start) })
}

// single reports whether the field is bound to one value.
func (a *access) single(i int) bool { return i < a.leading && len(a.lead[i].Spans) == 1 }

// providesOrder reports whether the index yields the sort order, and in which direction. It skips
// fields bound to one value and, when merging, fields bound to several.
func (a *access) providesOrder(sort []bsonval.KeyField, merging bool) (ok, backward bool) {
	fields := a.index.fields
	i, decided := 0, false
	for _, s := range sort {
		at := slices.IndexFunc(fields, func(f bsonval.KeyField) bool { return f.Path == s.Path })
		if at < 0 {
			return false, false
		}
		if a.single(at) {
			continue
		}
		for i < at && (a.single(i) || merging && i < a.leading) {
			i++
		}
		if i != at {
			return false, false
		}
		reversed := fields[i].Descending != s.Descending
		if decided && reversed != backward {
			return false, false
		}
		backward, decided = reversed, true
		i++
	}
	return true, backward
}

// equality returns the predicate that binds the path to the fewest values.
func (x *index) equality(predicates []matcher.Predicate, path string) (best *matcher.Predicate) {
	for i := range predicates {
		if p := &predicates[i]; p.Path == path && p.Points && x.canUse(p) && (best == nil || len(p.Spans) < len(best.Spans)) {
			best = p
		}
	}
	return best
}

// canUse reports whether the index can serve p. A multikey index cannot serve $expr, which compares
// whole arrays.
func (x *index) canUse(p *matcher.Predicate) bool { return !p.Aggregation || !x.multikey }

// rangeOn intersects the ranges on a path. A multikey index can use only one range, because
// different array elements may satisfy different ranges.
func (x *index) rangeOn(predicates []matcher.Predicate, path string) (s matcher.Span, found bool) {
	for i := range predicates {
		p := &predicates[i]
		if p.Path != path || !x.canUse(p) {
			continue
		}
		t := p.Hull().Spans[0]
		switch {
		case !found:
			s, found = t, true
		case !x.multikey:
			s = s.Intersect(t)
		}
	}
	return s, found
}
