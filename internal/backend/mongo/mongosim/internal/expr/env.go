package expr

import (
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
)

// Env is the evaluation environment of one command. Its time is the same for all documents.
type Env struct {
	Now         bson.DateTime  // $$NOW
	ClusterTime bson.Timestamp // $$CLUSTER_TIME
	Replicated  bool           // standalones have no $$CLUSTER_TIME
	Before50    bool           // the server is older than MongoDB 5.0

	RandomState uint64 // counter behind $rand, initialized from the server's seed and time
	Variables   *Scope // the command's let variables, or nil

	zone      *time.Location     // cached from the last date operator
	Collation *bsonval.Collation // nil for the simple collation
	Filter    Locator            // a find's filter, for the positional operator in its projection

	scope Scope // of the expression being evaluated
	Stack []any // evaluated arguments

	Volatile *bool // if not nil, set to true when the result depends on time or randomness
}

// Locator finds the array element that a filter matched in a document.
type Locator interface {
	Locate(d bson.D, env *Env) (position int, found bool)
}

func (m *Env) markVolatile() {
	if m.Volatile != nil {
		*m.Volatile = true
	}
}

// Time returns $$NOW.
func (m *Env) Time() bson.DateTime {
	m.markVolatile()
	return m.Now
}

func (m *Env) logicalTime() bson.Timestamp {
	m.markVolatile()
	return m.ClusterTime
}

// Random returns the next random number for the named operator.
func (m *Env) Random(name string) uint64 {
	m.markVolatile()
	m.RandomState++
	return bsonval.Hash(m.RandomState, name)
}
