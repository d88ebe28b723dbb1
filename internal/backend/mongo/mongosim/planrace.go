package mongosim

import "github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/matcher"

// In a large collection the choice of index matters, so the model follows the server's planner more
// closely there. In small ones the simple ranking is faster, and finds the same documents.

// largeCollection is the number of documents above which a collection counts as large.
const largeCollection = 50

// maxRaceKeys is the most keys that an index scan may cover and still be sure to win. A server
// races its candidate plans until one finishes or has found 101 documents (manual, "Query Plans").
const maxRaceKeys = 100

// race returns the access that scans the fewest keys, if that is at most maxRaceKeys. Otherwise it
// returns ranked, or a partial index with the same score, which holds fewer irrelevant keys.
func (c *collection) race(q *query, ranked access) access {
	best, minKeys := ranked, maxRaceKeys+1
	for _, x := range c.indexes {
		if x.Hidden || !x.coversQuery(q) {
			continue
		}
		if a := x.planAccess(q); a.score > 0 {
			a.build()
			if minKeys > maxRaceKeys && a.score == best.score && x.partial != nil && best.index.partial == nil {
				best = a
			}
			if keys := x.entries.countIn(a.intervals, minKeys); keys < minKeys {
				best, minKeys = a, keys
			}
		}
	}
	return best
}

// countIn counts the entries in the intervals, up to a limit.
func (s *sortedEntries) countIn(intervals []matcher.Interval, limit int) (count int) {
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

// branches returns the clauses of a filter that is a single $or. A server can use a different index
// for each. Source: manual, "$or", "$or Clauses and Indexes".
func (q *query) branches() []matcher.Node {
	if q.hinted() || q.natural != 0 || len(q.filter.Children) != 1 || q.filter.Children[0].Op != matcher.OpOr {
		return nil
	}
	return q.filter.Children[0].Children
}

// union finds the records of each branch and merges them.
func (c *collection) union(q *query, branches []matcher.Node, plan *Plan) ([]*record, error) {
	w, seen := &collector{q: q, sorted: true}, map[*record]bool{}
	for i := range branches {
		part := &query{filter: matcher.Node{Op: matcher.OpAnd, Children: branches[i : i+1]}, sort: q.sort, limit: q.limit, at: q.at}
		var branchPlan Plan
		found, err := c.find(part, &branchPlan)
		if err != nil {
			return nil, err
		}
		plan.KeysExamined, plan.DocsExamined = plan.KeysExamined+branchPlan.KeysExamined, plan.DocsExamined+branchPlan.DocsExamined
		if i > 0 && plan.Index != "" {
			plan.Index += ", "
		}
		plan.Index += branchPlan.Index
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
