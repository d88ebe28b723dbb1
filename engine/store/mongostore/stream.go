package mongostore

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/calltimeout"
)

// ErrStreamEnded is returned by Next when the server ended the change stream, as it does after an
// invalidate event.
var ErrStreamEnded = errors.New("the server ended the change stream")

// stream is an open change stream. The driver's stream is not safe for concurrent use, and its
// Close does not interrupt Next, hence the semaphore and cancel. Cancellation reaches the driver on
// the cancelling goroutine, since a simulation allows no helper goroutine to run concurrently.
//
// Errors are final: like the driver, this type abandons the stream when a call's context ends. To
// continue, open a new stream with the last token.
type stream struct {
	changes *mongo.ChangeStream
	token   bson.D        // after the last change, or as far as the server has scanned
	inUse   chan struct{} // semaphore of one, for the driver's stream
	limit   time.Duration // of one getMore or killCursors
	pool    *pool         // counts the stream until it is closed

	mu     sync.Mutex
	closed bool
	cancel context.CancelFunc // cancels the Next in progress, if any
}

// Watch opens a change stream, with the pipeline after $changeStream. The context bounds only the
// opening. It returns store.ErrTooManyStreams if the open streams of all Stores of the client take
// a quarter of its maxPoolSize, since each holds a connection nearly all the time.
func (s *Store) Watch(ctx context.Context, watch store.Watch) (store.Stream, error) {
	if !s.pool.addStream() {
		return nil, store.ErrTooManyStreams
	}
	opened, err := s.openStream(ctx, watch)
	if err != nil {
		s.pool.removeStream()
		return nil, err
	}
	return opened, nil
}

func (s *Store) openStream(ctx context.Context, watch store.Watch) (*stream, error) {
	opts := options.ChangeStream().SetComment(comment(watch.Point))
	if watch.MaxAwait > 0 {
		opts.SetMaxAwaitTime(watch.MaxAwait)
	}
	if watch.ResumeAfter != nil {
		opts.SetResumeAfter(watch.ResumeAfter)
	}
	pipeline := watch.Pipeline
	if pipeline == nil {
		pipeline = []bson.D{}
	}
	var changes *mongo.ChangeStream
	err := calltimeout.Run(ctx, s.limit, func(ctx context.Context) (err error) {
		changes, err = s.collection(watch.Collection).Watch(ctx, pipeline, opts)
		return err
	})
	if err != nil {
		return nil, translate(err)
	}
	token, err := tokenOf(changes)
	if err != nil {
		return nil, errors.Join(err, calltimeout.Run(ctx, calltimeout.Default, changes.Close))
	}
	limit := max(s.limit, watch.MaxAwait+calltimeout.Default)
	return &stream{changes: changes, token: token, limit: limit, pool: s.pool, inUse: make(chan struct{}, 1)}, nil
}

// tokenOf returns the driver's resume token. It is that of the last change, or later if the server
// has scanned further without a match.
func tokenOf(changes *mongo.ChangeStream) (token bson.D, err error) {
	raw := changes.ResumeToken()
	if raw == nil {
		return nil, nil
	}
	err = bson.Unmarshal(raw, &token)
	if err != nil {
		return nil, fmt.Errorf("decode the resume token: %w", err)
	}
	return token, nil
}

// Token returns the token to resume from.
func (s *stream) Token() bson.D { return s.token }

// Next waits for the next change. It returns an error that wraps store.ErrStreamClosed after Close,
// ErrStreamEnded when the server ended the stream, and context.Cause(ctx) when ctx is done.
func (s *stream) Next(ctx context.Context) (store.Change, error) {
	select {
	case s.inUse <- struct{}{}:
		defer func() { <-s.inUse }()
	case <-ctx.Done():
		return store.Change{}, context.Cause(ctx)
	}
	nextCtx, cancel := context.WithCancel(withoutDeadline{ctx})
	defer cancel()
	if s.setCancel(cancel) {
		return store.Change{}, store.ErrStreamClosed
	}
	change, err := s.next(nextCtx)
	switch closed := s.setCancel(nil); {
	case err == nil:
		return change, nil
	case closed:
		return store.Change{}, store.ErrStreamClosed
	case ctx.Err() != nil:
		return store.Change{}, context.Cause(ctx)
	default:
		return store.Change{}, err
	}
}

// setCancel registers the cancel function of the Next in progress, or clears it with nil. It
// reports whether the stream is closed.
func (s *stream) setCancel(cancel context.CancelFunc) (closed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cancel = cancel
	return s.closed
}

// withoutDeadline hides a context's deadline. The driver would otherwise give up slightly early,
// with its own error.
type withoutDeadline struct{ context.Context }

func (withoutDeadline) Deadline() (deadline time.Time, ok bool) { return time.Time{}, false }

// next polls with getMore. The driver's blocking Next would fail permanently if the client has a
// Timeout and no change arrives within it.
func (s *stream) next(ctx context.Context) (store.Change, error) {
	for {
		found, err := s.tryNext(ctx)
		if found {
			break
		}
		switch {
		case err != nil:
			return store.Change{}, translate(err)
		case s.changes.ID() == 0:
			return store.Change{}, ErrStreamEnded
		case ctx.Err() != nil:
			return store.Change{}, ctx.Err()
		}
		if token, err := tokenOf(s.changes); err == nil && token != nil {
			s.token = token // a resumed stream need not scan this range again
		}
	}
	change, err := changeOf(s.changes.Current)
	if err == nil {
		s.token = change.Token
	}
	return change, err
}

func (s *stream) tryNext(ctx context.Context) (found bool, err error) {
	err = calltimeout.Run(ctx, s.limit, func(ctx context.Context) error {
		found = s.changes.TryNext(ctx)
		return s.changes.Err()
	})
	return found, err
}

// changeOf decodes a change event.
func changeOf(event bson.Raw) (store.Change, error) {
	var change struct {
		Token     bson.D         `bson:"_id"`
		Operation string         `bson:"operationType"`
		Document  bson.D         `bson:"fullDocument"`
		Key       bson.D         `bson:"documentKey"`
		Time      bson.Timestamp `bson:"clusterTime"`
	}
	if err := bson.Unmarshal(event, &change); err != nil {
		return store.Change{}, fmt.Errorf("decode the change event: %w", err)
	}
	return store.Change(change), nil
}

// Close interrupts a waiting Next, and then closes the stream. An interrupted getMore loses its
// connection, and the server's cursor then lasts until the client's sessions end or the cursor
// times out.
func (s *stream) Close(ctx context.Context) error {
	s.interrupt()
	select {
	case s.inUse <- struct{}{}:
		defer func() { <-s.inUse }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	return within(ctx, s.limit, s.close)
}

func (s *stream) close(ctx context.Context) error {
	err := s.changes.Close(ctx)
	if ctx.Err() == nil && (errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded)) {
		return nil // the error of the interrupted Next
	}
	return translate(err)
}

func (s *stream) interrupt() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.closed {
		s.pool.removeStream()
	}
	s.closed = true
	if s.cancel != nil {
		s.cancel()
	}
}
