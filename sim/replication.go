package sim

import (
	"fmt"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim"
	"github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
)

// replication holds the replica set of a world whose plan has replica set faults. Other worlds use
// a single server. Their runs are the same, since a healthy set replicates each write before it can
// be observed.
//
// Only one replica set fault is active at a time; another that fires meanwhile has no effect.
type replication struct {
	set            *mongosim.ReplicaSet
	leaderless     bool // clients can reach no primary
	setFaultActive bool
	// The incarnation that has missed an election, and the old primary that it still uses.
	staleClient *world.Instance
	deposed     *mongosim.Server
	// authors of the writes after World.applied, which are not yet majority-committed
	authors []world.Author
}

// members is the size of the set: with three, one can be cut off, and the others are a majority.
const members = 3

// setFaults are the faults that need a replica set.
var setFaults = []faults.Kind{faults.Failover, faults.Rollback, faults.Lag}

// errSteppedDown is returned by a server that is no longer primary. A write may have been applied,
// and may be rolled back.
var errSteppedDown = fmt.Errorf("sim: the server is not primary any more: %w", store.ErrUnknownOutcome)

func (w *World) startDatabase() error {
	version, err := mongosim.ParseVersion(w.config.Version)
	if err != nil {
		return fmt.Errorf("sim: Config.Version: %w", err)
	}
	options := mongosim.Options{Seed: w.config.Seed, Standalone: w.config.Standalone, Version: version}
	i := slices.IndexFunc(w.config.Plan.Faults, func(f faults.Fault) bool { return slices.Contains(setFaults, f.Kind) })
	switch {
	case i < 0:
		w.model = mongosim.New(options)
		return nil
	case w.config.Standalone:
		return fmt.Errorf("%w: %s: a standalone has no other members, so this fault needs a replica set",
			faults.ErrInvalid, w.config.Plan.Faults[i].Kind)
	}
	w.set = mongosim.NewReplicaSet(options, members)
	w.model = w.set.Primary()
	return nil
}

// serverOf returns the member that the process believes is the primary.
func (w *World) serverOf(p *Process) *mongosim.Server {
	if w.deposed != nil && p.instance == w.staleClient {
		return w.deposed
	}
	return w.model
}

// caller returns the context of a command. Reads use read concern "majority", like mongostore.
func (w *World) caller(kind store.Kind) mongosim.Caller {
	return mongosim.Caller{
		Now: w.ServerNow(), Router: w.Router(), Majority: w.set != nil && (kind == store.Find || kind == store.Aggregate),
	}
}

// Router returns the clock offset of the database router that the running task uses.
func (w *World) Router() time.Duration {
	if w.core.Current() == nil {
		return 0
	}
	return w.mongo.routerSkews[processOf(w.core.Current().Process())]
}

// Documents returns the majority-committed documents of a collection, which cannot be rolled back.
// The caller must not modify them.
func (w *World) Documents(collection string) []bson.D {
	documents, err := w.model.MajorityDocuments(Database, collection)
	if err != nil {
		// Its indexes are still being built, so it is empty.
		return w.model.Documents(Database, collection)
	}
	return documents
}

// replicate brings all members that can reach the primary up to date.
func (w *World) replicate() {
	if w.set != nil {
		w.set.ReplicateAll(w.ServerNow())
	}
}

// authorOf returns the author of the i-th write after World.applied. New writes belong to by.
func (w *World) authorOf(i int, by world.Author) world.Author {
	if i < len(w.authors) {
		return w.authors[i]
	}
	return by
}

// trackAuthors drops the authors of committed writes and adds those of new uncommitted ones.
func (w *World) trackAuthors(committed, uncommitted int, by world.Author) {
	w.authors = w.authors[min(committed, len(w.authors)):]
	for len(w.authors) < uncommitted {
		w.authors = append(w.authors, by)
	}
}

// failOver replicates all writes and steps the primary down. Another is elected after span.
func (w *World) failOver(span time.Duration) {
	if w.setFaultActive {
		return
	}
	w.setFaultActive, w.leaderless = true, true
	w.recordWrites(noAuthor)
	w.set.StepDown(w.ServerNow(), w.model.Member())
	w.primaryLost(nil)
	w.core.HoldWhileAlive(span, func() {
		w.setFaultActive, w.leaderless = false, false
		w.elect()
	})
}

// rollBack isolates the primary. Another is elected after span, but the process keeps using the old
// one until it rejoins, another span later.
func (w *World) rollBack(p *Process, span time.Duration) {
	if w.setFaultActive {
		return
	}
	w.setFaultActive = true
	old := w.model
	w.isolate(old)
	w.core.HoldWhileAlive(span, func() {
		w.deposed, w.staleClient = old, p.instance
		w.elect()
		w.primaryLost(p)
		w.core.HoldWhileAlive(span, w.rejoin)
	})
}

// rejoin reconnects the deposed primary and rolls back its unreplicated writes.
func (w *World) rejoin() {
	old, stale := w.deposed, processOf(w.staleClient.Process())
	w.setFaultActive, w.deposed, w.staleClient = false, nil, nil
	w.set.Heal(w.ServerNow(), old.Member())
	_, undone := w.set.Replicate(w.ServerNow(), old.Member(), -1)
	w.core.Record(journal.Event{Kind: journal.WritesRolledBack, Data: &journal.Member{Number: old.Member() + 1, Undone: len(undone)}})
	w.failFeeds(func(p *Process) bool { return p == stale })
	w.core.Changed()
}

// lag isolates the primary, and reconnects it before an election.
func (w *World) lag(span time.Duration) {
	if w.setFaultActive {
		return
	}
	w.setFaultActive = true
	w.isolate(w.model)
	w.core.HoldWhileAlive(span, func() {
		w.setFaultActive = false
		w.set.Heal(w.ServerNow(), w.model.Member())
		w.recordWrites(noAuthor)
		w.core.Changed()
	})
}

func (w *World) isolate(server *mongosim.Server) {
	w.recordWrites(noAuthor)
	w.set.Isolate(server.Member())
}

// elect makes the next member the primary. It has every acknowledged write.
func (w *World) elect() {
	next := (w.model.Member() + 1) % members
	if err := w.set.Elect(w.ServerNow(), next); err != nil {
		panic(err) // the other two members are in sync and form a majority
	}
	w.model, w.authors = w.set.Primary(), nil
	w.core.Record(journal.Event{Kind: journal.PrimaryElected, Data: &journal.Member{Number: next + 1}})
	w.recordWrites(noAuthor)
	w.core.Changed()
}

// primaryLost breaks the connections to the old primary, except those of the unaware process.
func (w *World) primaryLost(unaware *Process) {
	w.failFeeds(func(p *Process) bool { return p != unaware })
	w.core.Changed()
}

func (w *World) failFeeds(of func(p *Process) bool) {
	for _, f := range w.feeds {
		if of(f.process) {
			f.fail(errSteppedDown)
		}
	}
}
