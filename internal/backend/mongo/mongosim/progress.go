package mongosim

import (
	"errors"
	"slices"

	"github.com/fencepost-sim/fencepost/engine/store"
)

// Progress carries a write of several documents from one Execute to the next. With it, updateMany
// and deleteMany work document by document, as on a server: what they wrote before ErrBlocked or
// ErrYield stays, and the next Execute continues. Without it they are atomic.
type Progress struct {
	// SharedTime gives consecutive inserts (since MongoDB 8.0) or deletes (since 7.0) one cluster
	// time, as a server does when it batches them.
	SharedTime bool
	// Yield makes Execute return ErrYield between two documents.
	Yield bool

	done  map[string]bool // by encoded _id
	reply store.Reply
	end   int // oplog length after the last write, or 0 if another command ran since
}

// ErrYield means that a write with Progress.Yield has documents left.
var ErrYield = errors.New("mongosim: the write yielded between two documents")

// The server's parameters internalInsertMaxBatchSize and batchedDeletesTargetBatchDocs.
const (
	insertBatch = 500
	deleteBatch = 10
)

// batchLength returns how many entries of this operation may share a cluster time in the running
// command.
func (s *Server) batchLength(operation Operation) int {
	switch {
	case s.progress == nil || !s.progress.SharedTime:
	case operation == Insert && !s.isBefore(V80):
		return insertBatch
	case operation == Delete && !s.isBefore(V70):
		return deleteBatch
	}
	return 1
}

// assignTime gives an entry the next cluster time, or that of the batch which it continues.
func (s *Server) assignTime(e *Entry) {
	if limit := s.batchLength(e.Operation); limit > 1 && !e.Expired && !e.Overwritten {
		continues := s.progress.end == s.oplog.length
		s.progress.end = s.oplog.length + 1
		last := s.oplog.last()
		if continues && last.Time.Equal(s.clusterTime) && int(last.Index)+1 < limit {
			e.Time, e.Index = last.Time, last.Index+1
			return
		}
	}
	e.Time = s.tick()
}

// writeEach applies a write to the records that earlier calls have not reached.
func (s *Server) writeEach(
	c *collection, found []*record, operation Operation, write func(*record) (bool, error),
) (store.Reply, error) {
	p := s.progress
	if p == nil {
		p = &Progress{}
	}
	found = slices.DeleteFunc(found, func(r *record) bool { return p.done[r.keys[0].first] })
	length := s.batchLength(operation)
	if length > 1 && !s.isBefore(V80) {
		for batch := range slices.Chunk(found, length) {
			slices.Reverse(batch) // as a server deletes a batch
		}
	}
	for i, r := range found {
		var err error
		switch {
		case i%length != 0:
		case i > 0 && p.Yield:
			err = ErrYield
		case length > 1:
			err = s.checkBatchConflicts(c, found[i:min(i+length, len(found))])
		}
		modified := false
		if err == nil {
			modified, err = write(r)
		}
		if err != nil {
			p.markDone(found[:i])
			return store.Reply{}, err // a server does not count what it wrote before an error
		}
		p.reply.Matched++
		if modified {
			p.reply.Modified++
		}
	}
	return p.reply, nil
}

// checkBatchConflicts checks a whole batch before its first write, since a batch is atomic.
func (s *Server) checkBatchConflicts(c *collection, batch []*record) error {
	for _, r := range batch {
		if err := s.checkWriteConflict(c, r.document[0].Value, nil); err != nil {
			return err
		}
	}
	return nil
}

func (p *Progress) markDone(written []*record) {
	if p.done == nil {
		p.done = map[string]bool{}
	}
	for _, r := range written {
		p.done[r.keys[0].first] = true
	}
}
