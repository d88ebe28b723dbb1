// Package operation is the typed record of what a process does at an injection point. The search
// and lease inference decide by this record alone, so the text of a timeline is free to change.
package operation

import (
	"math"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
)

// Op is one operation. Its backend may complete it until the reply, since only the server knows
// whether a statement commits.
type Op struct {
	Backend faultspec.Backend
	Verb    string // such as insert, send or sync
	// Peer is the other end: a host, or the kind of store, such as postgres. Of several stores of a
	// kind, each is named by its address. Files have none.
	Peer string
	// Does is what the backend knows of it. Redis, for one, does not tell reads from writes.
	Does Effect
	// Leases are the durations that the operation shows, such as a key's expiry or the age that a
	// query compares with. Any of them may be a lease.
	Leases []time.Duration
	// Access is nil if the backend does not describe the data of its calls.
	Access *Access `json:"-"`
}

// Durations outside these bounds are not leases, but for instance the timestamp of a request or the
// end of a subscription.
const MinLease, MaxLease = 2 * time.Second, time.Hour

// MongoDB is the Peer of its commands.
const MongoDB = "mongodb"

// Effect is a set of things that an operation does.
type Effect uint32

// The effects.
const (
	Reads          Effect = 1 << iota
	Writes                // also deletes
	Commits               // it makes a transaction durable, if only its own
	Upserts               // it inserts what it does not find
	ReadsSecondary        // a replica may answer it
	Scans                 // it returns one page of a cursor
	Watches               // it opens a stream of notifications
	ExpiresLate           // it sets up an expiry that a periodic sweep applies, as a TTL index does
	CallsGRPC             // it is a packet that begins a call to an outside gRPC API
	Unsupported           // the model of the store refuses it, although a real server would not
	Abortable             // a concurrent transaction could make it fail to serialize

	// These are for the calls of an embedded store.
	LockedBefore // its transaction is open before it
	LockedAfter  // its transaction is open after it
	BlocksOthers // its process may hold a lock for other work, or the only connection
	PartOfCall   // it is an operation on a file that such a call makes

	// These mark the places of a store's own faults.
	MayDeadlock   // its transaction holds a lock, and it takes another
	AwaitsReaders // it ends a transaction, and cannot while another connection reads
	FailsAlone    // it writes or locks in a transaction, which would outlive its error
	Configures    // it changes a setting that lasts as long as its connection

	// StandsAlone marks a statement that no transaction can contain, such as CREATE DATABASE.
	StandsAlone
	// HasRivals marks a call of an embedded store whose file other connections can lock.
	HasRivals
)

// Has reports whether the operation has the effect.
func (o Op) Has(effect Effect) bool { return o.Does&effect != 0 }

// IsEmbedded reports whether its store is a library.
func (o Op) IsEmbedded() bool { return o.Backend.Store().IsEmbedded }

// MayChange reports whether others may see an effect of the operation, once it has been answered.
func (o Op) MayChange() bool {
	switch model := o.Backend.Store().Model; {
	case model == faultspec.Tables:
		return o.Has(Commits)
	case model == faultspec.Topics, model == faultspec.Outside, o.Backend == faultspec.Mongo, o.Backend == faultspec.Engine:
		return o.Has(Writes | Commits)
	}
	return !o.Has(Reads)
}

// IsToHost reports whether it asks something of an outside host.
func (o Op) IsToHost() bool {
	return o.Backend == faultspec.HTTP || (o.Backend.Is(faultspec.Outside) && o.MayChange())
}

// IsWith reports whether the name is that of the peer, or of its kind of store.
func (o Op) IsWith(name string) bool {
	return name == o.Peer || name == string(o.Backend) && faultspec.Relayed(name)
}

// At returns what the name of an injection point says about its operations.
func At(point string) Op {
	op := Op{Backend: faultspec.BackendOf(point)}
	_, name, _ := strings.Cut(point, ".")
	verb, object, _ := strings.Cut(name, ".")
	switch op.Verb = verb; op.Backend {
	case faultspec.HTTP:
		op.Verb, op.Peer = "request", name
	case faultspec.Network:
		op.Peer = object
	case faultspec.Files:
		op.Does = Writes
	case faultspec.Mongo, faultspec.Engine:
		op.Peer = MongoDB
	case faultspec.Process, faultspec.Time, faultspec.Sync:
	default:
		op.Peer = string(op.Backend)
	}
	return op
}

// UntilUnixTime returns the time until a Unix timestamp of any unit. It accepts only timestamps
// within a day of now, which other numbers rarely are.
func UntilUnixTime(number float64, now time.Time) (ahead time.Duration, is bool) {
	for _, unit := range []time.Duration{time.Second, time.Millisecond, time.Microsecond, time.Nanosecond} {
		if d := number*float64(unit) - float64(now.UnixNano()); math.Abs(d) < float64(24*time.Hour) {
			return time.Duration(d), true
		}
	}
	return 0, false
}
