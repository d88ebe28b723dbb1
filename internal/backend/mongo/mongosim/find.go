package mongosim

import (
	"bytes"
	"slices"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/matcher"
)

// find returns the matching records, in order and up to the limit. It fills in plan, if not nil.
func (c *collection) find(q *query, plan *Plan) ([]*record, error) {
	if q.at.Collation != nil {
		return c.findCollated(q)
	}
	if plan == nil {
		if id, ok := q.exactID(); ok && q.natural == 0 && len(q.hintKeys) == 0 && (q.hint == "" || q.hint == "_id_") {
			return c.findByID(q, id)
		}
		small := c.size <= 1 || c.size <= smallCollection && len(q.sort) > 0
		if small && !q.resumable && !q.hinted() && q.natural == 0 {
			return c.collect(q, access{ordered: len(q.sort) == 0}, &Plan{})
		}
		plan = &Plan{}
	}
	if c.size > largeCollection {
		if branches := q.branches(); branches != nil {
			return c.union(q, branches, plan)
		}
	}
	a, err := c.chooseAccess(q)
	if err != nil {
		return nil, err
	}
	if a.index != nil {
		plan.Index = a.index.Name
	}
	plan.SortInMemory = !a.ordered && !a.merged
	found, err := c.collect(q, a, plan)
	plan.Returned = len(found)
	return found, err
}

// exactID returns the _id that the filter requires, if any.
func (q *query) exactID() (id any, ok bool) {
	for i := range q.filter.Children {
		n := &q.filter.Children[i]
		if n.Op == matcher.OpEq && n.Path == "_id" && bsonval.ClassOf(n.Value) != bsonval.ClassArray && n.Value != nil {
			return n.Value, true
		}
	}
	return nil, false
}

func (c *collection) findByID(q *query, id any) ([]*record, error) {
	r := c.byID(id)
	if r == nil {
		return nil, nil
	}
	ok, err := q.filter.Matches(r.document, q.at)
	if !ok || err != nil {
		return nil, err
	}
	return []*record{r}, nil
}

func (c *collection) byID(id any) *record {
	x := c.indexes[0]
	key, entries := bsonval.AppendValue(x.buffer[:0], id), &x.entries
	x.buffer = key
	e, ok := entries.at(entries.search(func(e entry) bool { return e.key < string(key) }))
	if !ok || e.key != string(key) {
		return nil
	}
	return e.record
}

// collect scans, filters and sorts.
func (c *collection) collect(q *query, a access, plan *Plan) ([]*record, error) {
	w := &collector{q: q, sorted: !a.ordered || a.index == nil && q.natural == 0 && c.seed != 0}
	if q.resumable && a.ordered {
		q.streamed = new(a)
	}
	err := c.visit(a, plan, func(r *record) (more bool, err error) {
		if q.alreadyScanned != nil && q.alreadyScanned(r) {
			return true, nil
		}
		plan.DocsExamined++
		ok, err := q.filter.Matches(r.document, q.at)
		if !ok || err != nil {
			return true, err
		}
		return w.add(r)
	})
	if err != nil {
		return nil, err
	}
	return w.result(), nil
}

// collector gathers the matching records, applying the sort and the limit.
type collector struct {
	q       *query
	sorted  bool      // whether to sort; otherwise records arrive in order
	records []*record // if not sorted
	found   []candidate
	keys    []byte  // concatenated sort keys of found
	best    *record // with limit 1 only the best is kept
	bestKey []byte
	key     []byte
}

// candidate is a record and the bounds of its sort key in collector.keys.
type candidate struct {
	*record
	from, to int
}

func (w *collector) add(r *record) (more bool, err error) {
	if !w.sorted {
		w.records = append(w.records, r)
		return w.q.limit == 0 || len(w.records) < w.q.limit, nil
	}
	if w.q.limit == 1 {
		return true, w.keepBest(r)
	}
	from := len(w.keys)
	if w.keys, err = bsonval.SortKey(slices.Grow(w.keys, bsonval.KeyCapacity), r.document, w.q.sort); err != nil {
		return false, err
	}
	w.found = append(w.found, candidate{r, from, len(w.keys)})
	return true, nil
}

// keepBest keeps the record if it sorts before the best so far.
func (w *collector) keepBest(r *record) (err error) {
	if w.key, err = bsonval.SortKey(slices.Grow(w.key[:0], bsonval.KeyCapacity), r.document, w.q.sort); err != nil {
		return err
	}
	if w.best != nil {
		if c := bytes.Compare(w.key, w.bestKey); c > 0 || c == 0 && w.best.before(r) {
			return nil
		}
	}
	w.best, w.bestKey, w.key = r, w.key, w.bestKey
	return nil
}

func (w *collector) result() []*record {
	if w.best != nil {
		return []*record{w.best}
	}
	if !w.sorted {
		return w.records
	}
	slices.SortFunc(w.found, func(a, b candidate) int {
		if c := bytes.Compare(w.keys[a.from:a.to], w.keys[b.from:b.to]); c != 0 {
			return c
		}
		if a.before(b.record) {
			return -1
		}
		return 1
	})
	if w.q.limit > 0 && len(w.found) > w.q.limit {
		w.found = w.found[:w.q.limit]
	}
	out := make([]*record, len(w.found))
	for i, c := range w.found {
		out[i] = c.record
	}
	return out
}

// visit calls each at most once per record, until it returns false.
func (c *collection) visit(a access, plan *Plan, each func(r *record) (more bool, err error)) error {
	if a.index == nil {
		r := c.first
		if a.backward {
			r = c.last
		}
		for r != nil {
			more, err := each(r)
			if !more || err != nil {
				return err
			}
			if a.backward {
				r = r.previous
			} else {
				r = r.next
			}
		}
		return nil
	}
	c.scanID++
	intervals := a.intervals
	if a.backward {
		intervals = slices.Clone(intervals)
		slices.Reverse(intervals)
	}
	for _, in := range intervals {
		more, err := c.visitInterval(a, in, plan, each)
		if !more || err != nil {
			return err
		}
	}
	return nil
}

func (c *collection) visitInterval(a access, in matcher.Interval, plan *Plan, each func(r *record) (bool, error)) (bool, error) {
	entries := &a.index.entries
	p, step := entries.seek(in.Start), entries.next
	if a.backward {
		p, step = entries.previous(entries.seek(in.End)), entries.previous
	}
	for {
		e, ok := entries.at(p)
		if !ok || !a.backward && e.key >= in.End || a.backward && e.key < in.Start {
			return true, nil
		}
		plan.KeysExamined++
		if e.record.visited != c.scanID {
			e.record.visited = c.scanID
			more, err := each(e.record)
			if !more || err != nil {
				return more, err
			}
		}
		p = step(p)
	}
}
