package mongostore_test

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"net"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/event"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/engine/store/mongostore"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/testutil/testmongo"
)

// watch opens a stream through a Store of its own, and closes it when the test ends.
func watch(t *testing.T, client *mongo.Client, database string) (store.Stream, error) {
	stream, err := mongostore.New(client.Database(database)).Watch(t.Context(), store.Watch{Collection: "c"})
	if err == nil {
		t.Cleanup(func() { _ = stream.Close(context.Background()) })
	}
	return stream, err
}

func TestStreamsTakeAQuarterOfAClientsPool(t *testing.T) {
	const tries = 30
	server := newServer(t)
	sized := func(size uint64) *options.ClientOptions { return options.Client().SetMaxPoolSize(size) }
	for want, opts := range map[int]*options.ClientOptions{1: sized(2), 2: sized(11), 25: options.Client(), tries: sized(0)} {
		var sent atomic.Int64
		monitor := &event.CommandMonitor{Started: func(context.Context, *event.CommandStartedEvent) { sent.Add(1) }}
		client, opened := connect(t, opts.SetDialer(server.Dialer()).SetMonitor(monitor)), 0
		for i := range tries {
			_, err := watch(t, client, []string{"a", "b"}[i%2])
			if err == nil {
				opened++
			} else if !errors.Is(err, store.ErrTooManyStreams) {
				t.Fatal(err)
			}
		}
		if opened != want || sent.Load() != int64(want) {
			t.Errorf("%d streams were opened with %d commands, want %d", opened, sent.Load(), want)
		}
	}
}

func TestAClosedOrFailedStreamMakesRoomForOneOther(t *testing.T) {
	client := connect(t, options.Client().SetDialer(newServer(t).Dialer()).SetMaxPoolSize(4))
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := mongostore.New(client.Database("d")).Watch(cancelled, store.Watch{Collection: "c"}); err == nil {
		t.Fatal("a stream was opened with a cancelled context")
	}
	first, err := watch(t, client, "d")
	if err != nil {
		t.Fatalf("after a failure: %v", err)
	}
	if err := errors.Join(first.Close(t.Context()), first.Close(t.Context())); err != nil {
		t.Fatal(err)
	}
	if _, err := watch(t, client, "d"); err != nil {
		t.Fatalf("after Close: %v", err)
	}
	if _, err := watch(t, client, "d"); !errors.Is(err, store.ErrTooManyStreams) {
		t.Errorf("closing twice made room for two: got %v", err)
	}
}

func TestAnAbandonedStreamDoesNotKeepItsClientAlive(t *testing.T) {
	server := newServer(t)
	abandon := func() weak.Pointer[mongo.Client] {
		client, err := mongo.Connect(options.Client().SetHosts([]string{"model.test:27017"}).SetDialer(server.Dialer()))
		if err != nil {
			t.Fatal(err)
		}
		_, err = mongostore.New(client.Database("d")).Watch(t.Context(), store.Watch{Collection: "c"})
		if err := errors.Join(err, client.Disconnect(t.Context())); err != nil {
			t.Fatal(err)
		}
		return weak.Make(client)
	}
	client := abandon()
	for deadline := time.Now().Add(time.Minute); client.Value() != nil; runtime.GC() {
		if time.Now().After(deadline) {
			t.Fatal("the client is still reachable")
		}
	}
}

// stallingDialer never sends a command on the collection "slow", which so keeps its connection.
type stallingDialer struct{ stalled chan struct{} }

func (d stallingDialer) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return stallingConn{conn, d.stalled}, nil
}

type stallingConn struct {
	net.Conn
	stalled chan struct{}
}

func (c stallingConn) Write(request []byte) (int, error) {
	if !bytes.Contains(request, []byte("slow\x00")) {
		return c.Conn.Write(request)
	}
	c.stalled <- struct{}{}
	return len(request), nil
}

// withFullPool returns a Store whose client has one connection, which a query holds until the test
// ends. The channel receives when a client with the same monitor disconnects.
func withFullPool(t *testing.T, uri string) (s *mongostore.Store, disconnected <-chan struct{}) {
	dialer, ended := stallingDialer{make(chan struct{}, 2)}, make(chan struct{}, 100)
	monitor := &event.CommandMonitor{Started: func(_ context.Context, e *event.CommandStartedEvent) {
		if e.CommandName == "endSessions" {
			ended <- struct{}{}
		}
	}}
	client := connect(t, options.Client().ApplyURI(uri).SetMaxPoolSize(1).SetDialer(dialer).SetMonitor(monitor))
	database := client.Database(testmongo.Database(t, uri).Name())
	var query sync.WaitGroup
	query.Go(func() { _ = database.Collection("slow").FindOne(t.Context(), bson.D{}).Err() })
	t.Cleanup(query.Wait)
	receive(t, dialer.stalled, "the query was not sent")
	return mongostore.New(database), ended
}

func receive(t *testing.T, from <-chan struct{}, complaint string) {
	t.Helper()
	select {
	case <-from:
	case <-time.After(time.Minute):
		t.Fatal(complaint)
	}
}

func wantStarved(t *testing.T, s *mongostore.Store, command store.Command) {
	t.Helper()
	_, err := s.Run(t.Context(), command)
	if !errors.Is(err, store.ErrUnknownOutcome) || !strings.Contains(err.Error(), "raise maxPoolSize") {
		t.Fatalf("%s: got %v, want an error that names the full pool", command.Point, err)
	}
}

func TestALeaseIsRenewedBesideAFullPool(t *testing.T) {
	t.Parallel()
	testmongo.Both(t, func(t *testing.T, uri string) {
		s, disconnected := withFullPool(t, uri)
		heartbeat := increment
		heartbeat.Upsert = true
		heartbeat.Timeout = time.Second
		publish := heartbeat
		publish.Point = protocol.Publish
		publish.Timeout = 500 * time.Millisecond

		wantStarved(t, s, publish)
		wantStarved(t, s, heartbeat) // the publication has not enabled the reserve
		reply, err := s.Run(t.Context(), heartbeat)
		for try := 0; errors.Is(err, store.ErrUnknownOutcome) && try < 30; try++ { // on a slow machine
			reply, err = s.Run(t.Context(), heartbeat)
		}
		if err != nil || (reply.Upserted == nil && reply.Matched == 0) {
			t.Fatalf("got %+v, %v", reply, err)
		}
		receive(t, disconnected, "the idle reserve is still connected")
		wantStarved(t, s, publish)
	})
}

// countingDialer counts the connections that it has opened, and those that are still open.
type countingDialer struct {
	options.ContextDialer
	opened, open atomic.Int64
}

func (d *countingDialer) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := d.ContextDialer.DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	d.opened.Add(1)
	d.open.Add(1)
	return countedConn{conn, sync.OnceFunc(func() { d.open.Add(-1) })}, nil
}

type countedConn struct {
	net.Conn
	closed func()
}

func (c countedConn) Close() error {
	c.closed()
	return c.Conn.Close()
}

func TestTheReserveStaysConnectedWhileThePoolIsFullAndEndsWithItsClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const lease = 30 * time.Second
		dialer := &countingDialer{ContextDialer: newServer(t).Dialer()}
		client, err := mongo.Connect(options.Client().SetHosts([]string{"model.test:27017"}).SetDialer(dialer).SetMaxPoolSize(1))
		if err != nil {
			t.Fatal(err)
		}
		query, err := client.Database("d").Collection("rows").Watch(t.Context(), mongo.Pipeline{}, options.ChangeStream().SetMaxAwaitTime(time.Hour))
		if err != nil {
			t.Fatal(err)
		}
		holding, release := context.WithCancel(t.Context())
		go query.Next(holding)
		synctest.Wait()

		s, heartbeat := mongostore.New(client.Database("d")), increment
		heartbeat.Timeout = lease / 4
		var afterFirst int64
		for range 8 {
			time.Sleep(lease / 3)
			wantStarved(t, s, heartbeat)
			if _, err := s.Run(t.Context(), heartbeat); err != nil {
				t.Fatal(err)
			}
			time.Sleep(lease / 3)
			afterFirst = cmp.Or(afterFirst, dialer.opened.Load())
		}
		if more := dialer.opened.Load() - afterFirst; more > 0 {
			t.Errorf("seven more heartbeats have opened %d connections", more)
		}
		release()
		synctest.Wait()
		_ = client.Disconnect(t.Context())
		synctest.Wait()
		if open := dialer.open.Load(); open > 0 {
			t.Errorf("%d connections outlast the client", open)
		}
	})
}

// hangingDialer completes no connection once it hangs.
type hangingDialer struct {
	options.ContextDialer
	hangs atomic.Bool
}

func (d *hangingDialer) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	if d.hangs.Load() {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return d.ContextDialer.DialContext(ctx, network, address)
}

func TestAHangingConnectionIsNotBlamedOnThePool(t *testing.T) {
	t.Parallel()
	dialer := &hangingDialer{ContextDialer: newServer(t).Dialer()}
	checked := make(chan struct{}, 100)
	monitor := &event.ServerMonitor{ServerHeartbeatSucceeded: func(*event.ServerHeartbeatSucceededEvent) { checked <- struct{}{} }}
	client := connect(t, options.Client().SetDialer(dialer).SetServerMonitor(monitor).
		SetServerMonitoringMode(options.ServerMonitoringModePoll))
	receive(t, checked, "the server was not found")
	dialer.hangs.Store(true)
	defer dialer.hangs.Store(false) // Disconnect needs a connection
	heartbeat := increment
	heartbeat.Timeout = 200 * time.Millisecond
	_, err := mongostore.New(client.Database("d")).Run(t.Context(), heartbeat)
	if !errors.Is(err, store.ErrUnknownOutcome) || strings.Contains(err.Error(), "maxPoolSize") {
		t.Errorf("got %v", err)
	}
}
