package expr

import (
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/sim/mongosim/internal/bsonval"
)

// moment is what one command sees of time: the same for all its documents.
type Moment struct {
	Now         bson.DateTime  // $$NOW
	ClusterTime bson.Timestamp // $$CLUSTER_TIME
	Replicated  bool           // standalones have no $$CLUSTER_TIME
	Before50    bool           // the server is older than MongoDB 5.0

	Draws     uint64 // numbers that $rand has given, from the server's seed and time on
	Variables *Scope // of the command's let; nil without

	zone      *time.Location     // that the last date operator used
	Collation *bsonval.Collation // nil for the simple one
	Filter    Locator            // of a find, for the positional operator in its projection

	scope Scope // of the expression that is being evaluated
	Stack []any // of the values of its arguments

	Consulted *bool // whether the answer depends on more than data; nil if nobody wants to know
}

// Locator finds the array element by which a filter matches a document.
type Locator interface {
	Locate(d bson.D, at *Moment) (position int, found bool)
}

func (m *Moment) consult() {
	if m.Consulted != nil {
		*m.Consulted = true
	}
}

func (m *Moment) Time() bson.DateTime {
	m.consult()
	return m.Now
}

func (m *Moment) logicalTime() bson.Timestamp {
	m.consult()
	return m.ClusterTime
}

// draw gives a random number.
func (m *Moment) Draw(name string) uint64 {
	m.consult()
	m.Draws++
	return bsonval.Scramble(m.Draws, name)
}
