package bench

// Redis and PostgreSQL, alone or beside MongoDB. A request to them runs in its turn, and the server
// then says where it has changed something.

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/fencepost-sim/fencepost/internal/chaos/history"
	"github.com/fencepost-sim/fencepost/internal/chaos/player"
	"github.com/fencepost-sim/fencepost/internal/chaos/rig"
	"github.com/fencepost-sim/fencepost/internal/chaos/stores"
)

// allStores passes each source on to the store that has it.
type allStores struct {
	mongo   stores.Store
	servers []stores.Server
}

func (a allStores) of(source string) stores.Store {
	for _, server := range a.servers {
		if server.Has(source) {
			return server
		}
	}
	return a.mongo
}

func (a allStores) Sources(ctx context.Context) ([]string, error) {
	all, err := a.mongo.Sources(ctx)
	for _, server := range a.servers {
		sources, listErr := server.Sources(ctx)
		all = append(all, sources...)
		err = errors.Join(err, listErr)
	}
	return all, err
}

func (a allStores) List(ctx context.Context, source string, target any, last map[string]history.Record) (map[string]history.Record, error) {
	return a.of(source).List(ctx, source, target, last)
}

func (a allStores) Restore(ctx context.Context, source string, deleted, stored []history.Record) error {
	return a.of(source).Restore(ctx, source, deleted, stored)
}

func (a allStores) Expiries(ctx context.Context, source string) ([]string, error) {
	return a.of(source).Expiries(ctx, source)
}

// prepareData runs the service's setup, and lists what the servers begin with. Later benches get a
// copy of them, and need the setup only if it writes to MongoDB.
func (b *Bench) prepareData() error {
	r := b.run
	needsSetup := b.service.Setup != "" && !b.profile.isSetUp.Load()
	if needsSetup {
		if err := r.SetUp(); err != nil {
			return err
		}
		b.log.take()
		collections, err := r.Database.Collections(r.Context)
		if err != nil {
			return err
		}
		if len(collections) == 0 {
			for _, server := range r.Servers {
				if err := server.Save(r.Context); err != nil {
					return err
				}
			}
			b.profile.isSetUp.Store(true)
		}
	}
	if len(r.Servers) == 0 && !needsSetup {
		return nil
	}
	return b.undoWrites()
}

// NameOf implements player.Relay.
func (b *Bench) NameOf(signature string) string { return b.profile.requests.Of(signature) }

// Forward implements player.Relay.
func (b *Bench) Forward(p *player.Process, step *history.Step, request *stores.Request) {
	r, d, q := b.run, b.records, b.Queue()
	var done func()
	takeTurn := func() {
		done = r.Clock.Busy()
		d.turn <- struct{}{}
	}
	endTurn := func() {
		<-d.turn
		done()
	}
	takeTurn()
	defer endTurn()
	request.Send(func(wait func()) {
		endTurn()
		wait()
		takeTurn()
	})
	if request.IsUncommitted && request.Problem == "" {
		return
	}
	before, err := b.findTouched(request.Server, step)
	if err != nil {
		r.Fail(rig.Inconclusive(err))
	}
	b.complete(step, request)
	step.Process = p.Name
	q.Place(step)
	s := b.stage.Load()
	s.label(p, step)
	if !step.Changes && !step.Fails && (!step.Writes || q.IsRoutine(step)) { // a read, or a poll
		step.IsBackground = true
	}
	if !step.IsBackground {
		d.mu.Lock()
		d.touch(before)
		for _, source := range step.Sources() {
			d.ofHandlers[source] = d.ofHandlers[source] || (q.IsEffect(step) && !q.IsRoutine(step))
		}
		d.mu.Unlock()
	}
	b.Record(p, *step)
}

// findTouched is findChanges for a server that knows which sources a request has touched.
func (b *Bench) findTouched(server stores.Server, step *history.Step) (before map[history.RecordID]*history.Record, err error) {
	ctx, d := b.run.Context, b.records
	touched, err := server.Touched(ctx)
	if err != nil || len(touched) == 0 {
		return nil, err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	before = map[history.RecordID]*history.Record{}
	for _, t := range touched {
		if known, ok := d.known[t.Source]; ok && known == nil {
			continue
		}
		changes, err := d.refresh(ctx, t.Source, &history.Step{Deletes: !t.HasOnlyExpired}, before)
		if err != nil {
			return nil, err
		}
		slices.SortFunc(changes, func(a, b history.Change) int { return cmp.Compare(a.Key, b.Key) })
		step.Changed = append(step.Changed, changes...)
	}
	return before, nil
}

// complete names a step, and says what has come of it.
func (b *Bench) complete(step *history.Step, request *stores.Request) {
	step.Result = request.Problem
	step.Fails = request.Problem != ""
	if len(step.Changed) == 0 {
		if step.Writes && !step.Fails {
			step.Result = "changes nothing"
		}
		return
	}
	step.Name = b.profile.requests.Learn(request.Signature, step.Changed)
	step.Writes = true
	step.Changes = true
	step.Creates = !slices.ContainsFunc(step.Changed, func(c history.Change) bool { return !c.Creates })
	step.Deletes = !slices.ContainsFunc(step.Changed, func(c history.Change) bool { return !c.Deletes })
	if now := stores.Describe(step.Changed); now != step.Name && !step.Fails {
		step.Result = "this time " + now
	}
}
