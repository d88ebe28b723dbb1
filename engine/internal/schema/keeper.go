package schema

// MongoDB creates a dropped collection again at the next write, without its indexes. Replicas then
// stop converging on one record, and the duplicates prevent the unique index from being built. So a
// running engine watches its indexes, and adds nothing to a collection while it rebuilds a unique
// one. If the server refuses the build, the engine goes on without the index: an event that runs
// twice is better than none that runs.

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

const (
	// idleInterval is how often the indexes are checked without a sign of trouble.
	idleInterval = 5 * time.Minute
	// healthInterval is how often they are checked while Health is being called.
	healthInterval = 10 * time.Second
	// maxRebuildPause limits the backoff between builds that fail.
	maxRebuildPause = time.Minute

	codeNamespaceNotFound = 26
)

// Keeper reports lost and changed indexes, and builds those again that it safely can. It implements
// process.IndexKeeper.
type Keeper struct {
	Setup
	defects   map[string][]defect // by collection, as of its last check
	reported  map[string]string   // by index name: what the last report found
	refusals  map[string]error    // by index name: why the server refused the last build
	checkedAt time.Duration       // monotonic
	running   bool                // its task
	checking  bool                // a second task, which only checks
}

// NewKeeper returns the keeper of indexes that Prepare has just checked.
func NewKeeper(s Setup) *Keeper {
	return &Keeper{
		Setup: s, defects: map[string][]defect{}, reported: map[string]string{}, refusals: map[string]error{},
		checkedAt: s.Now(),
	}
}

// Unprotected returns an error while the collection waits for the build of a unique index.
func (k *Keeper) Unprotected(collection string) error {
	for _, d := range k.defects[collection] {
		if k.awaited(d) {
			return k.errorOf(d)
		}
	}
	return nil
}

// Unavailable reports whether commands must do without the collection's unique index, because the
// server has refused its build, or an operator has changed it.
func (k *Keeper) Unavailable(collection string) bool {
	return slices.ContainsFunc(k.defects[collection], func(d defect) bool { return d.wanted.Unique && !k.awaited(d) })
}

// awaited reports whether writes wait for the build of the index.
func (k *Keeper) awaited(d defect) bool {
	return d.wanted.Unique && d.rebuildable() && k.refusals[d.wanted.Name] == nil
}

// Health returns an error if the last check found that duplicates are possible. It never waits for
// the database, but starts the next check if one is due.
func (k *Keeper) Health() error {
	if k.Now() >= k.checkedAt+healthInterval {
		k.startCheck()
	}
	for _, d := range k.allDefects() {
		if d.allowsDuplicates() {
			return k.errorOf(d)
		}
	}
	return nil
}

// startCheck does not wait for a running task, which may be in a long build or backing off.
func (k *Keeper) startCheck() {
	if !k.running {
		k.Suspect()
		return
	}
	if k.checking || k.Closing {
		return
	}
	k.checking = true
	k.Go("index check", func() {
		defer func() { k.checking = false }()
		_ = k.Supervise(k.checkAll) // it reports the error
	})
}

// Poll calls Suspect if the last check is long ago.
func (k *Keeper) Poll() {
	if k.Now() >= k.checkedAt+idleInterval {
		k.Suspect()
	}
}

// Check reads the indexes of a collection, and starts to restore a unique one that is lost. It
// returns only the database's error.
func (k *Keeper) Check(ctx context.Context, name string) error {
	reply, err := k.Run(ctx, store.Command{Point: protocol.HealthCheck, Kind: store.ListIndexes, Collection: name})
	if err != nil && !store.HasCode(err, codeNamespaceNotFound) {
		return err
	}
	all := k.collections()
	c := all[slices.IndexFunc(all, func(c collection) bool { return c.name == name })]
	before := k.defects[name]
	after := k.defectsOf(c, reply.Documents)
	k.defects[name] = after
	if slices.ContainsFunc(after, k.awaited) {
		k.Suspect()
	}
	for _, old := range before {
		if !slices.ContainsFunc(after, func(d defect) bool { return d.wanted.Name == old.wanted.Name }) {
			k.restored(old)
		}
	}
	return nil
}

func (k *Keeper) restored(d defect) {
	delete(k.reported, d.wanted.Name)
	delete(k.refusals, d.wanted.Name)
	k.ResumeHints()
	k.Log(slog.LevelInfo, "fencepost: index restored",
		slog.String("collection", d.collection), slog.String("index", d.wanted.Name))
}

// Suspect checks and restores the indexes in a task of its own, since a build can take long.
func (k *Keeper) Suspect() {
	if k.running || k.Closing {
		return
	}
	k.running = true
	k.Go("indexes", func() {
		defer func() { k.running = false }()
		for pause := k.PollInterval; ; pause = min(2*pause, maxRebuildPause) {
			err := k.Supervise(k.restore)
			if err == nil && !slices.ContainsFunc(k.allDefects(), defect.needsWatching) {
				return
			}
			if k.Host.Sleep(k.UntilClosing, pause) != nil {
				return
			}
		}
	})
}

// restore builds the unique indexes first, because writes wait for them. They also get commands of
// their own, because a command builds all of its indexes or none, and one duplicate makes it fail.
func (k *Keeper) restore() error {
	errs := []error{k.checkAll()}
	for _, unique := range []bool{true, false} {
		for _, c := range k.collections() {
			errs = append(errs, k.rebuild(k.UntilClosing, c, unique))
		}
	}
	if k.Closing {
		return nil
	}
	return errors.Join(errs...)
}

func (k *Keeper) checkAll() error {
	k.checkedAt = k.Now()
	var errs []error
	for _, c := range k.collections() {
		errs = append(errs, k.Check(k.UntilClosing, c.name))
		k.reportDefects(c)
	}
	if k.Closing {
		return nil
	}
	return errors.Join(errs...)
}

// reportDefects reports each defect once for as long as it lasts. The indexes that will be rebuilt
// share one report, since a dropped collection loses them all.
func (k *Keeper) reportDefects(c collection) {
	var lost []store.Index
	for _, d := range k.defects[c.name] {
		if k.reported[d.wanted.Name] == d.found() {
			continue
		}
		k.reported[d.wanted.Name] = d.found()
		switch {
		case d.rebuildable():
			lost = append(lost, d.wanted)
		case d.actual == nil:
			k.Report(fmt.Errorf("%w; nothing there expires until you create it again, or the next Open does", k.errorOf(d)))
		default:
			k.Report(fmt.Errorf("%w; the engine leaves it as it is, but the next Open can refuse it", k.errorOf(d)))
		}
	}
	if len(lost) > 0 {
		k.Report(fmt.Errorf("%w; it was lost while the engine ran, which builds it again", k.missingError(c, lost, nil)))
	}
}

// rebuild builds either the unique or the other indexes that the collection has lost.
func (k *Keeper) rebuild(ctx context.Context, c collection, unique bool) error {
	lost := k.rebuildable(c, unique)
	if len(lost) == 0 {
		return nil
	}
	_, cause := k.Run(ctx, store.Command{Point: protocol.CreateIndexes, Kind: store.CreateIndexes, Collection: c.name, Indexes: lost})
	// Another replica may have built the indexes meanwhile, so check again despite the error.
	err := k.Check(ctx, c.name)
	lost = k.rebuildable(c, unique)
	if cause == nil || len(lost) == 0 {
		return err
	}
	if !errors.Is(cause, store.ErrUnknownOutcome) {
		for _, index := range lost {
			k.refusals[index.Name] = cause
		}
	}
	return errors.Join(k.missingError(c, lost, cause), err)
}

func (k *Keeper) rebuildable(c collection, unique bool) (lost []store.Index) {
	for _, d := range k.defects[c.name] {
		if d.rebuildable() && d.wanted.Unique == unique {
			lost = append(lost, d.wanted)
		}
	}
	return lost
}

func (k *Keeper) allDefects() []defect {
	return slices.Concat(lifecycle.Map(k.collections(), func(c collection) []defect { return k.defects[c.name] })...)
}

func (k *Keeper) errorOf(d defect) error {
	problem := IndexProblem{
		Collection: d.collection, Index: d.wanted.Name, Expected: describeWanted(d.wanted), Actual: d.found(),
		Cause: k.refusals[d.wanted.Name],
	}
	return k.IndexError(problem)
}
