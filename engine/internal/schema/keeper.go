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

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

const (
	// idleInterval is how often the indexes are checked without a sign of trouble.
	idleInterval = 5 * time.Minute
	// healthInterval is how long Health relies on the last check.
	healthInterval = 10 * time.Second
	// maxRebuildPause limits the backoff between builds that fail.
	maxRebuildPause = time.Minute

	codeNamespaceNotFound = 26
)

// Keeper notices lost indexes and restores them. It implements process.IndexKeeper.
type Keeper struct {
	Setup
	lost      map[string]loss // by collection
	checkedAt time.Duration   // monotonic
	running   bool            // its task
}

type loss struct {
	err     error
	unique  bool
	refused bool // err is why the last build failed
}

// NewKeeper returns the keeper of indexes that Prepare has just checked.
func NewKeeper(s Setup) *Keeper {
	return &Keeper{Setup: s, lost: map[string]loss{}, checkedAt: s.Now()}
}

// Unprotected returns an error while the collection waits for the build of a unique index.
func (k *Keeper) Unprotected(collection string) error {
	if lost := k.lost[collection]; lost.unique && !lost.refused {
		return lost.err
	}
	return nil
}

// Refused reports whether the server has refused to restore the collection's indexes.
func (k *Keeper) Refused(collection string) bool { return k.lost[collection].refused }

// Health returns an error while an index is missing.
func (k *Keeper) Health(ctx context.Context) error {
	if k.Now() >= k.checkedAt+healthInterval {
		for _, c := range k.collections() {
			if err := k.Check(ctx, c.name); err != nil {
				return err
			}
		}
		k.checkedAt = k.Now()
	}
	for _, c := range k.collections() {
		if lost, ok := k.lost[c.name]; ok {
			return lost.err
		}
	}
	return nil
}

// Check reads the indexes of a collection, and starts to restore those that are lost. It returns
// only the database's error.
func (k *Keeper) Check(ctx context.Context, name string) error {
	reply, err := k.Run(ctx, store.Command{Point: protocol.HealthCheck, Kind: store.ListIndexes, Collection: name})
	if err != nil && !store.HasCode(err, codeNamespaceNotFound) {
		return err
	}
	all := k.collections()
	c := all[slices.IndexFunc(all, func(c collection) bool { return c.name == name })]
	missing := k.absent(c, reply.Documents)
	switch lost, known := k.lost[name]; {
	case len(missing) == 0 && known:
		k.restored(name)
	case len(missing) > 0 && !lost.refused:
		unique := slices.ContainsFunc(missing, func(i store.Index) bool { return i.Unique })
		k.lost[name] = loss{err: k.missingError(c, missing, nil), unique: unique}
		k.Suspect()
	}
	return nil
}

func (k *Keeper) restored(collection string) {
	delete(k.lost, collection)
	k.ResumeHints()
	k.Log(slog.LevelInfo, "fencepost: indexes restored", slog.String("collection", collection))
}

// absent lists the wanted indexes that do not exist under any name. It tells the process which
// exist under another.
func (s Setup) absent(c collection, existing []bson.D) (missing []store.Index) {
	for _, index := range c.indexes {
		exists := slices.ContainsFunc(existing, func(other bson.D) bool { return sameIndex(index, other) })
		if s.RenamedIndexes[index.Name] = exists && findByName(existing, index.Name) == nil; !exists {
			missing = append(missing, index)
		}
	}
	return missing
}

// Poll calls Suspect if the last check is long ago.
func (k *Keeper) Poll() {
	if k.Now() >= k.checkedAt+idleInterval {
		k.Suspect()
	}
}

// Suspect checks and restores all indexes in a task of its own, since a build can take long.
func (k *Keeper) Suspect() {
	if k.running || k.Closing {
		return
	}
	k.running = true
	k.Go("indexes", func() {
		defer func() { k.running = false }()
		for pause := k.PollInterval; k.Supervise(k.restore) != nil || len(k.lost) > 0; pause = min(2*pause, maxRebuildPause) {
			if k.Host.Sleep(k.UntilClosing, pause) != nil {
				return
			}
		}
	})
}

func (k *Keeper) restore() error {
	k.checkedAt = k.Now()
	var errs []error
	for _, c := range k.collections() {
		if err := k.restoreIn(k.UntilClosing, c); !k.Closing {
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

func (k *Keeper) restoreIn(ctx context.Context, c collection) error {
	if err := k.Check(ctx, c.name); err != nil {
		return err
	}
	lost, ok := k.lost[c.name]
	if !ok {
		return nil
	}
	if !lost.refused {
		k.Report(fmt.Errorf("%w; it was lost while the engine ran, which builds it again", lost.err))
	}
	err := k.createCollections(ctx)
	if err == nil {
		err = k.ensureIndexes(ctx, c)
	} else {
		err = k.missingError(c, c.indexes, err)
	}
	if err == nil {
		k.restored(c.name)
	} else if !errors.Is(err, store.ErrUnknownOutcome) {
		k.lost[c.name] = loss{err: err, refused: true}
	}
	return err
}
