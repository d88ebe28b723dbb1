package mongosim

import (
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

// view is a snapshot of the data at an oplog position, for snapshot reads, transactions and
// majority reads. It copies each collection on first use, and undoes the later writes in the copy.
type view struct {
	server   *Server
	position int // earlier oplog entries are visible
	copies   catalog
	// failure is set if a lookup could not build its copy. Callers check it after the operation.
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
		if !e.affects(database, name) {
			continue
		}
		switch e.Operation {
		case Create:
			return nil
		case Insert, Update, Replace, Delete, Noop, DropDatabase:
		case CreateIndexes, DropIndexes, Modify:
			if !v.server.isBefore(V70) { // 7.0 reads the catalog as of the snapshot
				continue
			}
			fallthrough
		default:
			v.failure = mongoerr.New(mongoerr.SnapshotUnavailable,
				"Unable to read from a snapshot due to pending collection catalog changes to %s.%s; please retry the operation.",
				database, name)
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

// ReadAt is the cluster time of a snapshot read.
type ReadAt struct{ Time bson.Timestamp }

// ReadBehind makes a read see the data that a lagging secondary had at Time.
type ReadBehind struct {
	Time time.Time
	// Least is the minimum number of oplog entries that the secondary has applied.
	Least int
	// After is the read's afterClusterTime, which the secondary waits for.
	After bson.Timestamp
}

// laggedPosition returns the oplog position of a lagging secondary. It excludes uncommitted
// entries, unless the read waits for them. Snapshots cannot undo catalog changes such as index
// builds, so the lag starts after the last one.
func (s *Server) laggedPosition(at *ReadBehind) int {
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
			return nil, mongoerr.New(mongoerr.InvalidOptions,
				"readConcern atClusterTime value must not be greater than the current clusterTime.")
		}
		position := s.firstAfter(caller.At.Time, ^uint32(0))
		if position < s.historyStart {
			return nil, mongoerr.New(mongoerr.SnapshotTooOld,
				"Read timestamp %s is older than the oldest available timestamp.", bsonval.Format(caller.At.Time))
		}
		return s.viewAt(position), nil
	case caller.Behind != nil:
		return s.viewAt(s.laggedPosition(caller.Behind)), nil
	case caller.Majority && s.CommittedLen() < s.oplog.length:
		if s.majority == nil || s.majority.position != s.CommittedLen() {
			s.majority = s.viewAt(s.CommittedLen())
		}
		return s.majority, nil
	}
	return nil, nil
}
