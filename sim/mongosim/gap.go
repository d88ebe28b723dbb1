package mongosim

import (
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
)

// A server takes the timestamp of $currentDate while it builds the new document, and makes the
// document visible when its storage transaction commits, which can be after that of a write with a
// later timestamp (src/mongo/db/update/current_date_node.cpp, src/mongo/db/exec/upsert_stage.cpp).
// Reserve and Stamped let a simulation put other commands between the two.

// Reserve takes the next time of the server's logical clock.
func (s *Server) Reserve(now time.Time) bson.Timestamp {
	s.now = now
	return s.tick()
}

// Stamped gives the first write of a command that runs inside a timestamp that was reserved before.
// The others of a batch come after it, each with a storage transaction and a time of its own.
func (s *Server) Stamped(reserved bson.Timestamp, inside func()) {
	s.modifiers.Stamp = func() bson.Timestamp {
		s.modifiers.Stamp = s.tick
		return reserved
	}
	defer func() { s.modifiers.Stamp = s.tick }()
	inside()
}
