package mongosim

import (
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
)

// A server takes the timestamp of $currentDate while it builds the new document, but the document
// becomes visible only when its storage transaction commits. A write with a later timestamp can
// commit first (src/mongo/db/update/current_date_node.cpp, src/mongo/db/exec/upsert_stage.cpp).
// Reserve and Stamped let a simulation run other commands between the timestamp and the commit.

// Reserve advances the server's logical clock and returns the timestamp, for use with Stamped.
func (s *Server) Reserve(now time.Time) bson.Timestamp {
	s.now = now
	return s.tick()
}

// Stamped calls inside, and gives its first write the reserved timestamp. Later writes of a batch
// get new timestamps, because each has its own storage transaction.
func (s *Server) Stamped(reserved bson.Timestamp, inside func()) {
	s.modifiers.Stamp = func() bson.Timestamp {
		s.modifiers.Stamp = s.tick
		return reserved
	}
	defer func() { s.modifiers.Stamp = s.tick }()
	inside()
}
