package enginemongo

import (
	"bytes"
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/internal/testutil/testmongo"
)

// slowLink is a dialer that delays a command, as a stuck proxy does. A delayed request arrives even
// if the client has closed its connection.
type slowLink struct {
	command        string
	request, reply time.Duration
	always         bool // or else only the first time

	sent     atomic.Int32
	inFlight sync.WaitGroup
}

func (l *slowLink) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	open, cancel := context.WithCancel(context.Background())
	return &slowConn{Conn: conn, link: l, open: open, cancel: cancel}, nil
}

type slowConn struct {
	net.Conn
	link   *slowLink
	open   context.Context
	cancel context.CancelFunc
	busy   sync.Mutex // held while a request is delayed
	due    time.Time  // of the reply
}

func (c *slowConn) Write(request []byte) (int, error) {
	if !bytes.Contains(request, []byte(c.link.command)) || (c.link.sent.Add(1) > 1 && !c.link.always) {
		return c.Conn.Write(request)
	}
	delayed := bytes.Clone(request)
	c.due = time.Now().Add(c.link.request + c.link.reply)
	c.busy.Lock()
	c.link.inFlight.Go(func() {
		defer c.busy.Unlock()
		time.Sleep(c.link.request)
		_, _ = c.Conn.Write(delayed) // the next read fails too
	})
	return len(request), nil
}

func (c *slowConn) Read(reply []byte) (int, error) {
	select {
	case <-time.After(time.Until(c.due)):
		return c.Conn.Read(reply)
	case <-c.open.Done():
		return 0, net.ErrClosed
	}
}

func (c *slowConn) Close() error {
	c.cancel()
	go func() {
		c.busy.Lock()
		defer c.busy.Unlock()
		_ = c.Conn.Close()
	}()
	return nil
}

func TestACommandThatIsGivenUpRepeatsNoEffect(t *testing.T) {
	const limit = 300 * time.Millisecond
	testmongo.Both(t, func(t *testing.T, uri string) {
		for name, link := range map[string]*slowLink{
			"an abort gets no reply":     {command: "abortTransaction", reply: time.Hour},
			"a commit gets no reply":     {command: "commitTransaction", reply: time.Hour},
			"a commit arrives too late":  {command: "commitTransaction", request: 6 * limit, reply: time.Hour},
			"each commit takes too long": {command: "commitTransaction", reply: limit * 3 / 2, always: true},
		} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				failThenCommit(t, uri, link, limit)
			})
		}
	})
}

func failThenCommit(t *testing.T, uri string, link *slowLink, limit time.Duration) {
	ctx := t.Context()
	client, err := mongo.Connect(options.Client().ApplyURI(uri).SetDialer(link))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Disconnect(ctx)
	invoices := client.Database(testmongo.Database(t, uri).Name()).Collection("invoices")
	guard, err := Init(ctx, invoices.Database(), Options{OnError: func(err error) { t.Log(err) }})
	if err := errors.Join(err, invoices.Database().CreateCollection(ctx, invoices.Name())); err != nil {
		t.Fatal(err)
	}
	guard.callLimit = limit
	for _, end := range []error{errors.New("declined"), nil} {
		handle := Handler(guard, func(ctx context.Context, _ engine.Event[int]) error {
			_, err := invoices.InsertOne(ctx, bson.M{})
			return errors.Join(err, end)
		})
		if err := handle(ctx, engine.Event[int]{ID: "1"}); !errors.Is(err, end) {
			t.Errorf("got %v, want %v", err, end)
		}
	}
	link.inFlight.Wait()
	if link.sent.Load() == 0 {
		t.Error("no command was delayed")
	}
	if n, err := invoices.CountDocuments(ctx, bson.M{}); n != 1 {
		t.Errorf("%d invoices, want 1; error: %v", n, err)
	}
}
