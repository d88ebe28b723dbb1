package engine_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/engine/store/mongostore"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/wire"
	"github.com/fencepost-sim/fencepost/internal/testutil/realmongo"
	"github.com/fencepost-sim/fencepost/sim"
)

// A conformance test is written once and runs on three platforms: in a simulated world, with
// coroutines and the MongoDB model; on goroutines, through the official driver and the wire
// protocol; and on a MongoDB, if the environment names one (see internal/testutil/realmongo). Only
// the last runs in real time, where a test must survive a pause of the machine at any point.

// platform is the environment that a conformance test runs in.
type platform interface {
	// store returns a connection to the database.
	store() store.Store
	// open opens an engine. The platform closes it if the test does not.
	open(ctx context.Context, options engine.Options) (*engine.Engine, error)
	// pause sleeps, in virtual or real time.
	pause(ctx context.Context, d time.Duration) error
	// background runs concurrently with the test, which waits for it at the end.
	background(run func(ctx context.Context))
	// expire runs the TTL monitor now.
	expire()
	dropIndex(collection, name string)
	// scale multiplies lease durations, so that a busy machine does not lose leases.
	scale() time.Duration
}

// fixture is a platform with the helpers that conformance tests share.
type fixture struct {
	platform
	*testing.T
	ctx  context.Context
	lock sync.Mutex // handlers may run on goroutines
}

// settings returns the default options of conformance tests.
func (s *fixture) settings(group string) engine.Options {
	return engine.Options{
		ConsumerGroup: group, PollInterval: 20 * time.Millisecond, LockTimeout: 300 * time.Millisecond * s.scale(), Workers: 4,
		EventRetention: engine.KeepForever, HistoryRetention: engine.KeepForever, ChangeStreams: engine.ChangeStreamsDisabled,
		OnError: func(error) {}, Logger: slog.New(slog.DiscardHandler),
	}
}

func (s *fixture) engine(options engine.Options) *engine.Engine {
	s.Helper()
	eng, err := s.open(s.ctx, options)
	if err != nil {
		s.Fatal(err)
	}
	return eng
}

// subscribe subscribes or fails the test.
func (s *fixture) subscribe(eng *engine.Engine, options engine.SubscribeOptions, handler engine.Handler[string]) *engine.Subscription {
	s.Helper()
	subscription, err := jobs.Subscribe(s.ctx, eng, options, handler)
	if err != nil {
		s.Fatal(err)
	}
	return subscription
}

func (s *fixture) publish(eng *engine.Engine, data ...string) (ids []string) {
	s.Helper()
	for _, one := range data {
		id, err := jobs.Publish(s.ctx, eng, one)
		if err != nil {
			s.Fatal(err)
		}
		ids = append(ids, id)
	}
	return ids
}

var jobs = engine.NewTopic[string]("jobs")

// until waits for the condition, and fails the test if it does not come true.
func (s *fixture) until(what string, condition func() bool) {
	s.Helper()
	for waited := time.Duration(0); waited < max(30, 5*s.scale())*time.Second; waited += 10 * time.Millisecond {
		if condition() {
			return
		}
		if err := s.pause(s.ctx, 10*time.Millisecond); err != nil {
			s.Fatal(err)
		}
	}
	s.Fatalf("timed out waiting for: %s", what)
}

// find reads documents of a collection.
func (s *fixture) find(collection string, filter bson.D) []bson.D {
	s.Helper()
	reply, err := s.store().Run(s.ctx, store.Command{
		Kind: store.Find, Collection: "orionjs.pulse." + collection, Filter: filter, Sort: bson.D{{Key: "_id", Value: int32(1)}},
	})
	if err != nil {
		s.Fatal(err)
	}
	return reply.Documents
}

func (s *fixture) count(collection string, filter bson.D) int { return len(s.find(collection, filter)) }

func (s *fixture) insert(collection string, documents ...bson.D) {
	s.Helper()
	_, err := s.store().Run(s.ctx, store.Command{Kind: store.Insert, Collection: "orionjs.pulse." + collection, Documents: documents})
	if err != nil {
		s.Fatal(err)
	}
}

func (s *fixture) update(collection string, filter, update bson.D) {
	s.Helper()
	_, err := s.store().Run(s.ctx, store.Command{
		Kind: store.Update, Collection: "orionjs.pulse." + collection, Filter: filter, Update: update, Multi: true,
	})
	if err != nil {
		s.Fatal(err)
	}
}

// calls records handler calls.
type calls struct {
	fixture *fixture
	all     []string
	running int
	peak    int
}

func (s *fixture) calls() *calls { return &calls{fixture: s} }

// handler records each call as data and attempt, like "a1", and sleeps for hold.
func (c *calls) handler(hold time.Duration) engine.Handler[string] {
	return c.handlerThat(func(ctx context.Context, _ engine.Event[string]) error { return c.fixture.pause(ctx, hold) })
}

func (c *calls) handlerThat(work engine.Handler[string]) engine.Handler[string] {
	return func(ctx context.Context, event engine.Event[string]) error {
		c.locked(func() {
			c.all = append(c.all, fmt.Sprint(event.Data, event.Attempt))
			c.running++
			c.peak = max(c.peak, c.running)
		})
		defer c.locked(func() { c.running-- })
		return work(ctx, event)
	}
}

func (c *calls) locked(change func()) {
	c.fixture.lock.Lock()
	defer c.fixture.lock.Unlock()
	change()
}

func (c *calls) list() (list string) {
	c.locked(func() { list = strings.Join(c.all, " ") })
	return list
}

func (c *calls) count() (n int) {
	c.locked(func() { n = len(c.all) })
	return n
}

// conform runs the test on all platforms.
func conform(t *testing.T, name string, test func(s *fixture)) {
	t.Run(name+"/virtual time, standalone", func(t *testing.T) { runInVirtualTime(t, sim.Config{Standalone: true}, test) })
	conformOnReplicaSets(t, name, test)
}

// conformOnReplicaSets skips the standalone server, on which history is kept forever.
func conformOnReplicaSets(t *testing.T, name string, test func(s *fixture)) {
	conformSlow(t, name, test)
	t.Run(name+"/goroutines", func(t *testing.T) { runOnGoroutines(t, test) })
}

// conformSlow is for tests that poll for more than ten seconds. They use the driver only on a
// MongoDB.
func conformSlow(t *testing.T, name string, test func(s *fixture)) {
	t.Run(name+"/virtual time", func(t *testing.T) { runInVirtualTime(t, sim.Config{}, test) })
	t.Run(name+"/virtual time, oldest MongoDB", func(t *testing.T) { runInVirtualTime(t, sim.Config{Version: "5.0"}, test) })
	t.Run(name+"/MongoDB", func(t *testing.T) { runOnMongoDB(t, test) })
}

// runOnGoroutines uses the clock of a synctest bubble, so that no lease depends on the machine's
// speed. The goroutines still run in parallel, and the race detector sees them.
func runOnGoroutines(t *testing.T, test func(s *fixture)) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(longAgo.Time().AddDate(0, 1, 0))) // a bubble starts in 2000
		newReal(t).run(test)
	})
}

func runOnMongoDB(t *testing.T, test func(s *fixture)) {
	if testing.Short() {
		t.Skip("it waits in real time")
	}
	platform := newMongoDB(t)
	t.Parallel()
	platform.run(test)
}

func runInVirtualTime(t *testing.T, config sim.Config, test func(s *fixture)) {
	config.Limit, config.Done = time.Hour, func(*sim.World) bool { return false }
	w, err := sim.New(config)
	if err != nil {
		t.Fatal(err)
	}
	finished := false
	w.Add("test", func(ctx context.Context, p *sim.Process) error {
		platform := &virtualPlatform{process: p, world: w}
		test(&fixture{platform: platform, T: t, ctx: ctx})
		for platform.running > 0 {
			if err := p.Sleep(ctx, 10*time.Millisecond); err != nil {
				return err
			}
		}
		p.Close()
		finished = true
		return nil
	})
	w.Run()
	if !finished && !t.Failed() {
		t.Error("the test did not finish")
	}
}

// virtualPlatform runs in a simulated world.
type virtualPlatform struct {
	process *sim.Process
	world   *sim.World
	running int
}

func (v *virtualPlatform) store() store.Store { return v.process.Store() }

func (v *virtualPlatform) open(ctx context.Context, options engine.Options) (*engine.Engine, error) {
	return v.process.Open(ctx, options)
}

func (v *virtualPlatform) pause(ctx context.Context, d time.Duration) error {
	return v.process.Sleep(ctx, d)
}

func (v *virtualPlatform) background(run func(context.Context)) {
	v.running++
	v.process.Go("background", func() {
		defer func() { v.running-- }()
		run(context.Background())
	})
}

func (v *virtualPlatform) dropIndex(collection, name string) {
	caller := mongosim.Caller{Now: time.Now()}
	if _, err := v.world.Model().DropIndexes(caller, sim.Database, "orionjs.pulse."+collection, []string{name}, nil); err != nil {
		panic(err)
	}
}

func (v *virtualPlatform) scale() time.Duration { return 1 }

func (v *virtualPlatform) expire() { v.world.ExpireNow() }

// realPlatform has the real host and the official driver.
type realPlatform struct {
	t        *testing.T
	server   *wire.Server // nil for a MongoDB
	database *mongo.Database
	group    sync.WaitGroup
	lock     sync.Mutex
	engines  []*engine.Engine
}

func newReal(t *testing.T) *realPlatform {
	t.Helper()
	server := wire.NewServer(wire.Options{Model: mongosim.New(mongosim.Options{}), Report: func(err error) { t.Log(err) }})
	client, err := mongo.Connect(options.Client().SetDialer(server.Dialer()).SetMaxPoolSize(20))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = client.Disconnect(context.Background())
		server.Close()
	})
	return &realPlatform{t: t, server: server, database: client.Database("app")}
}

// newMongoDB creates a fresh database on the MongoDB that the environment names.
func newMongoDB(t *testing.T) *realPlatform {
	t.Helper()
	client, err := mongo.Connect(options.Client().ApplyURI(realmongo.URI(t)).SetMaxPoolSize(20))
	if err != nil {
		t.Fatal(err)
	}
	database := client.Database("fencepost_conformance_" + bson.NewObjectID().Hex())
	t.Cleanup(func() {
		if err := errors.Join(database.Drop(context.Background()), client.Disconnect(context.Background())); err != nil {
			t.Error(err)
		}
	})
	return &realPlatform{t: t, database: database}
}

func (a *realPlatform) run(test func(s *fixture)) {
	ctx, cancel := context.WithTimeout(context.Background(), max(60, 10*a.scale())*time.Second)
	defer cancel()
	defer func() {
		if a.t.Failed() {
			cancel() // a handler may wait for a step that the test has not reached
		}
		a.close(ctx)
	}()
	test(&fixture{platform: a, T: a.t, ctx: ctx})
}

func (a *realPlatform) store() store.Store { return mongostore.New(a.database) }

func (a *realPlatform) open(ctx context.Context, options engine.Options) (*engine.Engine, error) {
	if options.Store == nil {
		options.Store = a.store()
	}
	eng, err := engine.Open(ctx, options)
	if err == nil {
		a.lock.Lock()
		a.engines = append(a.engines, eng)
		a.lock.Unlock()
	}
	return eng, err
}

func (a *realPlatform) pause(ctx context.Context, d time.Duration) error {
	// Go 1.26's race detector can crash if two goroutines of one bubble select on expired timers.
	if d <= 0 {
		return context.Cause(ctx)
	}
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (a *realPlatform) background(run func(context.Context)) {
	a.group.Go(func() { run(context.Background()) })
}

func (a *realPlatform) dropIndex(collection, name string) {
	if err := a.database.Collection("orionjs.pulse."+collection).Indexes().DropOne(context.Background(), name); err != nil {
		a.t.Error(err)
	}
}

func (a *realPlatform) scale() time.Duration {
	if a.server == nil {
		return 40 // Each heartbeat waits for the disk. The shortest lease is then 3.6 s.
	}
	return 1
}

// expire deletes expired documents. On a MongoDB the TTL monitor would take too long.
func (a *realPlatform) expire() {
	if a.server != nil {
		a.server.Do(func(model *mongosim.Server) { model.ExpireTTL(time.Now()) })
		return
	}
	expired := bson.D{{Key: "expiresAt", Value: bson.D{{Key: "$lte", Value: time.Now()}}}}
	for _, collection := range []string{"events", "deliveries", "history"} {
		if _, err := a.database.Collection("orionjs.pulse."+collection).DeleteMany(context.Background(), expired); err != nil {
			a.t.Error(err)
		}
	}
}

// close cancels the handlers that still run when ctx ends. Background tasks may wait for those.
func (a *realPlatform) close(ctx context.Context) {
	a.lock.Lock()
	engines := slices.Clone(a.engines)
	a.lock.Unlock()
	for _, eng := range engines {
		if err := eng.Close(ctx); err != nil && !a.t.Failed() {
			a.t.Error(err)
		}
	}
	a.group.Wait()
}
