package mongosim

import "slices"

// A transaction works on its own copy of each collection. Copying costs time in proportion to the
// size, so copies of large collections are kept, and the next transaction brings one up to date
// from the oplog.

// spareCopy is a collection as it was before an entry of the oplog.
type spareCopy struct {
	*collection
	position int
}

// maxSpares bounds the memory. Concurrent transactions beyond this number each make a new copy.
const maxSpares = 16

// keepCopies undoes an ended transaction's writes in its copies, and keeps those for reuse.
func (s *Server) keepCopies(t *Transaction) {
	for _, d := range t.copies.databases {
		for _, c := range d.collections {
			live := s.catalog.lookup(c.database, c.name)
			if live == nil || live.size <= largeCollection || len(live.spares) == maxSpares {
				continue
			}
			if !t.created(c) && t.revert(c) == nil {
				live.spares = append(live.spares, spareCopy{c, t.position})
			}
		}
	}
}

func (t *Transaction) revert(c *collection) error {
	deletes := len(t.removed)
	for i := len(t.entries) - 1; i >= 0; i-- {
		e := &t.entries[i]
		if e.Operation == Delete {
			deletes--
		}
		switch {
		case !e.affects(c.database, c.name):
		case e.Operation == Delete:
			c.relink(t.removed[deletes])
		default:
			if err := t.copies.undo(e); err != nil {
				return err
			}
		}
	}
	return nil
}

// relink undoes the latest remove. The record still points to its neighbours in natural order.
func (c *collection) relink(r *record) {
	if r.previous == nil {
		c.first = r
	} else {
		r.previous.next = r
	}
	if r.next == nil {
		c.last = r
	} else {
		r.next.previous = r
	}
	c.size++
	for i, x := range c.indexes {
		x.add(r, r.keys[i])
	}
}

// reuseCopy adds a spare copy to a transaction's view, or returns nil if none fits.
func (v *view) reuseCopy(live *collection) *collection {
	if v.server.transaction == nil {
		return nil // only transactions return their copies
	}
	for i, spare := range slices.Backward(live.spares) {
		if spare.position > v.position {
			continue
		}
		live.spares = slices.Delete(live.spares, i, i+1)
		if spare.name != live.name || spare.database != live.database {
			continue
		}
		if v.copies.add(spare.collection); v.catchUp(spare) {
			return spare.collection
		}
		v.copies.remove(spare.collection)
	}
	return nil
}

// catchUp replays the oplog on a copy, unless a new copy is necessary or cheaper.
func (v *view) catchUp(spare spareCopy) bool {
	log := &v.server.oplog
	if spare.position < log.first || v.position-spare.position > spare.size {
		return false
	}
	for i := spare.position; i < v.position; i++ {
		e := log.at(i)
		if !e.affects(spare.database, spare.name) {
			continue
		}
		if !e.isDocumentWrite() || v.copies.apply(e, spare.seed) != nil {
			return false
		}
	}
	return true
}
