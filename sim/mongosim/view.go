package mongosim

import (
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/sim/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/sim/mongosim/internal/mongoerr"
)

// view is the data as it was at a point of the oplog, for snapshot reads, transactions, and
// majority reads: copies of collections, each made when it is first touched, from which everything
// later has been taken back.
type view struct {
	server   *Server
	position int // entries of the oplog before this one are seen
	copies   catalog
	// failure is why the view could not be made. Whoever uses the view asks for it afterwards.
	failure error
}

func (s *Server) viewAt(position int) *view { return &view{server: s, position: position} }

// lookup returns the copy of a collection, or nil where there was none.
func (v *view) lookup(database, name string) *collection {
	if c := v.copies.lookup(database, name); c != nil {
		return c
	}
	later := v.server.oplog.since(v.position)
	for i := range later {
		e := &later[i]
		if !e.concerns(database, name) {
			continue
		}
		switch e.Operation {
		case Create:
			return nil
		case Insert, Update, Replace, Delete, Noop, DropDatabase:
		case CreateIndexes, DropIndexes, Modify:
			if !v.server.isBefore(V70) { // which reads the catalog of the snapshot's time
				continue
			}
			fallthrough
		default:
			v.failure = mongoerr.New(mongoerr.SnapshotUnavailable,
				"Unable to read from a snapshot due to pending collection catalog changes to %s.%s; please retry the operation.", database, name)
			return nil
		}
	}
	live := v.server.catalog.lookup(database, name)
	if live == nil {
		return nil
	}
	if c := v.reuseCopy(live); c != nil {
		return c
	}
	c := live.clone()
	v.copies.add(c)
	for i := len(later) - 1; i >= 0; i-- {
		if e := &later[i]; e.Database == database && e.Collection == name {
			if err := v.copies.undo(e); err != nil {
				v.failure = err
			}
		}
	}
	return c
}

// ReadAt is the point of time that a snapshot read sees.
type ReadAt struct{ Time bson.Timestamp }

// ReadBehind makes a read see what a secondary had at a time that has passed.
type ReadBehind struct {
	Time time.Time
	// Least is how many entries of the oplog it has in any case.
	Least int
	// After is what the secondary waits for before it answers: afterClusterTime.
	After bson.Timestamp
}

// behind is how much of the oplog a secondary has that lags: nothing that may still be rolled back,
// unless the read waits for it. A change of indexes is no snapshot's, so the lag begins after the
// last.
func (s *Server) behind(at *ReadBehind) int {
	wall := bson.NewDateTimeFromTime(at.Time)
	position := max(at.Least, min(s.CommittedLen(), s.oplog.search(func(e *Entry) bool { return e.Wall > wall })))
	for i := position; i < s.oplog.length; i++ {
		switch e := s.oplog.at(i); e.Operation {
		case Create, Insert, Update, Replace, Delete, Noop:
			if !e.Time.After(at.After) {
				position = i + 1
			}
		default:
			position = i + 1
		}
	}
	return position
}

// snapshot returns the view of a read outside of transactions, or nil for the newest data.
func (s *Server) snapshot(caller *Caller) (*view, error) {
	switch {
	case caller.At != nil:
		if s.options.Standalone {
			return nil, mongoerr.New(mongoerr.IllegalOperation, "node needs to be a replica set member to use readConcern: snapshot")
		}
		if caller.At.Time.After(s.clusterTime) {
			return nil, mongoerr.New(mongoerr.InvalidOptions, "readConcern atClusterTime value must not be greater than the current clusterTime.")
		}
		position := s.after(caller.At.Time, ^uint32(0))
		if position < s.history {
			return nil, mongoerr.New(mongoerr.SnapshotTooOld, "Read timestamp %s is older than the oldest available timestamp.", bsonval.Format(caller.At.Time))
		}
		return s.viewAt(position), nil
	case caller.Behind != nil:
		return s.viewAt(s.behind(caller.Behind)), nil
	case caller.Majority && s.CommittedLen() < s.oplog.length:
		if s.majority == nil || s.majority.position != s.CommittedLen() {
			s.majority = s.viewAt(s.CommittedLen())
		}
		return s.majority, nil
	}
	return nil, nil
}
