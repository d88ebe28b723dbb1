package mongodriver

import (
	"context"
	"errors"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/engine/store/mongostore"
	"github.com/fencepost-sim/fencepost/internal/calltimeout"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
	"github.com/fencepost-sim/fencepost/internal/enginetest/port"
	"github.com/fencepost-sim/fencepost/sim"
)

// step is the step of the protocol that a command of the driver belongs to. It travels in the
// context, since not every command has a comment.
type step struct {
	point, kind string
	op          *operation.Op
	statements  bool      // the command has several statements
	sent        bool      // a client has sent a command for it
	stream      bool      // it reads a change stream
	feed        port.Feed // of the change stream
}

type stepKey struct{}

// Through routes engines through the driver; use it as sim.Config.Through. Unless a request or
// reply is lost, a run takes the same steps and writes the same journal as without the driver.
func Through(w *sim.World) func(p *sim.Process) store.Store {
	clients := In(w)
	return func(p *sim.Process) store.Store {
		client, err := clients.Connect(p)
		if err != nil {
			panic(err) // the options are ours and fixed
		}
		return Store(p, client)
	}
}

// Store returns an engine Store on the process's client. Events published with the context of one
// of the client's transactions belong to that transaction.
func Store(p *sim.Process, client *mongo.Client) store.Transactional {
	return WithSteps(p, mongostore.New(client.Database(sim.Database)))
}

// WithSteps makes the commands of a Store that ends in one of the process's clients show as the
// engine's steps, which the invariants go by. It changes nothing if they already do.
func WithSteps(p *sim.Process, inner store.Store) store.Transactional {
	return &driverStore{inner, connect(p)}
}

// Transaction calls run in a transaction, with the driver's retries. run gets the transaction's
// context.
type Transaction func(ctx context.Context, run func(context.Context) error) error

// Transactions returns a decorated Store on a new client of the process, and a function that runs
// transactions on that client.
func (c *Clients) Transactions(p *sim.Process) (store.Transactional, Transaction, error) {
	client, err := c.Connect(p)
	if err != nil {
		return nil, nil, err
	}
	shared := Store(p, client)
	return decorated{connect(p).Decorate(shared), shared}, func(ctx context.Context, run func(context.Context) error) error {
		session, err := client.StartSession()
		if err != nil {
			return err
		}
		defer session.EndSession(ctx)
		return transact(ctx, p, session, run)
	}, nil
}

// decorated adds InTransaction to the world's wrappers, which lack it.
type decorated struct {
	store.Store
	plain store.Transactional
}

// InTransaction implements store.Transactional.
func (s decorated) InTransaction(ctx context.Context) bool { return s.plain.InTransaction(ctx) }

// driverStore passes each command's protocol step to the exchange.
type driverStore struct {
	inner      store.Store
	connection port.Connection
}

// InTransaction implements store.Transactional.
func (s *driverStore) InTransaction(ctx context.Context) bool {
	inner, can := s.inner.(store.Transactional)
	return can && inner.InTransaction(ctx)
}

// Codec implements store.WithCodec.
func (s *driverStore) Codec() (store.Codec, error) { return store.CodecOf(s.inner) }

func (s *driverStore) Run(ctx context.Context, c store.Command) (store.Reply, error) {
	if s.connection.Check(); ctx.Err() != nil {
		return store.Reply{}, context.Cause(ctx)
	}
	current := &step{point: string(c.Point), kind: string(c.Kind), op: port.OpOf(&c), statements: len(c.Statements) > 0}
	c.Timeout = 0 // it would run on the real clock, and make the run depend on the machine
	return s.inner.Run(context.WithValue(ctx, stepKey{}, current), c)
}

func (s *driverStore) Watch(ctx context.Context, watch store.Watch) (store.Stream, error) {
	if s.connection.Check(); ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	current := &step{point: string(watch.Point), kind: port.KindWatch, op: port.EngineWatch}
	inner, err := s.inner.Watch(context.WithValue(ctx, stepKey{}, current), watch)
	if err != nil || !current.sent { // the inner store journals its stream itself
		return inner, err
	}
	current.stream = true
	current.feed.Open()
	s.connection.StreamOpened(current.point)
	return &driverStream{inner, s.connection, current}, nil
}

// driverStream yields and journals like a stream without the driver.
type driverStream struct {
	inner      store.Stream
	connection port.Connection
	step       *step
}

func (s *driverStream) Next(ctx context.Context) (store.Change, error) {
	if s.connection.Pause(); ctx.Err() != nil {
		return store.Change{}, context.Cause(ctx)
	}
	ctx = calltimeout.Exempt(ctx) // an idle stream gets no empty batches here; see exchange.wait
	change, err := s.inner.Next(context.WithValue(ctx, stepKey{}, s.step))
	switch {
	case err == nil:
		s.connection.Notified(change)
	case ctx.Err() == nil && !errors.Is(err, store.ErrStreamClosed):
		s.connection.StreamFailed(s.step.point, err)
	}
	return change, err
}

func (s *driverStream) Token() bson.D { return s.inner.Token() }

func (s *driverStream) Close(ctx context.Context) error {
	s.step.feed.Close()
	return s.inner.Close(context.WithValue(ctx, stepKey{}, s.step))
}
