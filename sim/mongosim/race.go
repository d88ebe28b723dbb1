package mongosim

import "github.com/fencepost-sim/fencepost/sim/mongosim/internal/matcher"

// In a large collection it matters which index a query takes, so the model is closer to a server
// there. In the small ones of simulated worlds the simple ranking is quicker, and finds the same.

// largeCollection is from how many documents on a collection is large.
const largeCollection = 50

// raceLength is how many keys an index may hold for a query to be sure to win. A server lets its
// candidates race until one of them is at its end, or has found 101 documents (manual, "Query
// Plans").
const raceLength = 100

// race returns the index with the fewest keys for the query, if they are few. Otherwise it is the
// one that the ranking has found, or a partial one that is as good: that holds less that is of no
// use.
func (c *collection) race(q *query, ranked access) access {
	best, least := ranked, raceLength+1
	for _, x := range c.indexes {
		if x.Hidden || !x.complete(q) {
			continue
		}
		if a := x.consider(q); a.score > 0 {
			a.build()
			if least > raceLength && a.score == best.score && x.partial != nil && best.index.partial == nil {
				best = a
			}
			if keys := x.entries.between(a.intervals, least); keys < least {
				best, least = a, keys
			}
		}
	}
	return best
}

// between counts the entries in the intervals, up to a limit.
func (s *ordered) between(intervals []matcher.Interval, limit int) (count int) {
	for _, i := range intervals {
		for p := s.seek(i.Start); count < limit; p = s.next(p) {
			if e, ok := s.at(p); !ok || e.key >= i.End {
				break
			}
			count++
		}
	}
	return count
}

// branches returns the alternatives of a filter that is one $or, each of which a server looks up in
// an index of its own. Source: manual, "$or", "$or Clauses and Indexes".
func (q *query) branches() []matcher.Node {
	if q.hinted() || q.natural != 0 || len(q.filter.Children) != 1 || q.filter.Children[0].Op != matcher.OpOr {
		return nil
	}
	return q.filter.Children[0].Children
}

// union finds the records of each branch, and brings them together.
func (c *collection) union(q *query, branches []matcher.Node, plan *Plan) ([]*record, error) {
	w, seen := &winners{q: q, sorted: true}, map[*record]bool{} // looked up only
	for i := range branches {
		part := &query{filter: matcher.Node{Op: matcher.OpAnd, Children: branches[i : i+1]}, sort: q.sort, limit: q.limit, at: q.at}
		var how Plan
		found, err := c.find(part, &how)
		if err != nil {
			return nil, err
		}
		plan.KeysExamined, plan.DocsExamined = plan.KeysExamined+how.KeysExamined, plan.DocsExamined+how.DocsExamined
		if i > 0 && plan.Index != "" {
			plan.Index += ", "
		}
		plan.Index += how.Index
		for _, r := range found {
			if seen[r] {
				continue
			}
			seen[r] = true
			if _, err := w.add(r); err != nil {
				return nil, err
			}
		}
	}
	found := w.result()
	plan.Returned = len(found)
	return found, nil
}
