package mongodriver

import (
	"context"
	"errors"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/engine/store/mongostore"
	"github.com/fencepost-sim/fencepost/sim"
	"github.com/fencepost-sim/fencepost/sim/internal/port"
)

// step is the step of the protocol that a command of the driver belongs to. It travels in the
// context, since not every command has a comment.
type step struct {
	point, kind string
	statements  bool      // the command has several
	stream      bool      // it reads a change stream
	feed        port.Feed // of the change stream
}

type stepKey struct{}

// Through is the way through the driver, for sim.Config.Through. Where no request or reply is lost,
// a run takes the same steps and writes the same journal as on the shortest way.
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

// Store is the Store of an engine that shares a client of the process. What is published with the
// context of one of the client's transactions belongs to the transaction.
func Store(p *sim.Process, client *mongo.Client) store.Transactional {
	return &driverStore{mongostore.New(client.Database(sim.Database)), connect(p)}
}

// Transaction runs a function in a transaction, again if the driver says so. The function's context
// belongs to it.
type Transaction func(ctx context.Context, run func(context.Context) error) error

// Transactions returns a Store on a new client of the process, decorated as all are, and what runs
// a function in a transaction of that client.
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
		_, err = session.WithTransaction(ctx, func(ctx context.Context) (any, error) { return nil, run(ctx) })
		return err
	}, nil
}

// decorated is a Store with the world's decoration, which does not know of transactions.
type decorated struct {
	store.Store
	plain store.Transactional
}

// InTransaction implements store.Transactional.
func (s decorated) InTransaction(ctx context.Context) bool { return s.plain.InTransaction(ctx) }

// driverStore tells the exchange which step of the protocol a command is.
type driverStore struct {
	inner      *mongostore.Store
	connection port.Connection
}

// InTransaction implements store.Transactional.
func (s *driverStore) InTransaction(ctx context.Context) bool { return s.inner.InTransaction(ctx) }

// Codec implements store.WithCodec.
func (s *driverStore) Codec() (store.Codec, error) { return s.inner.Codec() }

func (s *driverStore) Run(ctx context.Context, c store.Command) (store.Reply, error) {
	if s.connection.Check(); ctx.Err() != nil {
		return store.Reply{}, context.Cause(ctx)
	}
	this := &step{point: string(c.Point), kind: string(c.Kind), statements: len(c.Statements) > 0}
	return s.inner.Run(context.WithValue(ctx, stepKey{}, this), c)
}

func (s *driverStore) Watch(ctx context.Context, watch store.Watch) (store.Stream, error) {
	if s.connection.Check(); ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	this := &step{point: string(watch.Point), kind: port.KindWatch}
	inner, err := s.inner.Watch(context.WithValue(ctx, stepKey{}, this), watch)
	if err != nil {
		return nil, err
	}
	this.stream = true
	this.feed.Open()
	s.connection.StreamOpened(this.point)
	return &driverStream{inner, s.connection, this}, nil
}

// driverStream gives way, and tells the journal, as the stream of the shortest way does.
type driverStream struct {
	inner      store.Stream
	connection port.Connection
	step       *step
}

func (s *driverStream) Next(ctx context.Context) (store.Change, error) {
	if s.connection.Pause(); ctx.Err() != nil {
		return store.Change{}, context.Cause(ctx)
	}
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
