package mongosim

import "go.mongodb.org/mongo-driver/v2/bson"

// noopIntervalSeconds is how often an idle primary writes a no-op to advance the logical clock.
// Source: src/mongo/db/repl/noop_writer.cpp, periodicNoopIntervalSecs.
const noopIntervalSeconds = 10

// OperationTime returns the operationTime of a majority read: the read sees every write up to that
// time, and none after it. It is zero for a standalone. Source: manual, "Causal Consistency";
// src/mongo/db/service_entry_point_shard_role.cpp, computeOperationTime.
func (s *Server) OperationTime() bson.Timestamp {
	committed := s.CommittedLen()
	if s.options.Standalone || committed == 0 {
		return bson.Timestamp{}
	}
	last := s.oplog.at(committed - 1).Time
	if committed == s.oplog.length && s.noop.After(last) {
		return s.noop
	}
	return last
}

// writeIdleNoop advances an idle primary's logical clock as the periodic no-op would, without
// adding an oplog entry.
func (s *Server) writeIdleNoop() {
	if s.role != primary || s.options.Standalone || s.oplog.length == 0 {
		return
	}
	last := s.oplog.last().Time
	if idle := s.now.Unix() - int64(last.T); idle >= noopIntervalSeconds {
		s.noop = bson.Timestamp{T: last.T + uint32(idle/noopIntervalSeconds*noopIntervalSeconds), I: 1}
		s.Gossip(s.noop)
	}
}
