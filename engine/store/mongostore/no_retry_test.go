package mongostore_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/engine/store/mongostore"
	"github.com/fencepost-sim/fencepost/internal/testutil/realmongo"
)

func TestOnlyNoRetryRevealsADelayedWriteOnTheModel(t *testing.T) {
	t.Parallel()
	checkDelayedWrite(t, options.Client(), newServer(t).Dialer())
}

func TestOnlyNoRetryRevealsADelayedWriteOnMongoDB(t *testing.T) {
	checkDelayedWrite(t, options.Client().ApplyURI(realmongo.URI(t)), &net.Dialer{})
}

// checkDelayedWrite holds a write back until it has a match. The server applies it even if its
// retry was already answered with "no match".
func checkDelayedWrite(t *testing.T, opts *options.ClientOptions, network options.ContextDialer) {
	dialer := &delayingDialer{ContextDialer: network}
	database := connect(t, opts.SetDialer(dialer)).Database("fencepost_" + bson.NewObjectID().Hex())
	defer database.Drop(t.Context())
	for _, noRetry := range []bool{false, true} {
		dialer.held.Store(nil)
		claim := increment
		claim.Kind, claim.NoRetry = store.FindAndModify, noRetry
		claim.Filter = bson.D{{Key: "_id", Value: noRetry}}
		reply, err := mongostore.New(database).Run(t.Context(), claim)
		if errors.Is(err, store.ErrUnknownOutcome) != noRetry || reply.Document != nil {
			t.Fatalf("NoRetry=%v: got %v, %v", noRetry, reply.Document, err)
		}
		collection := database.Collection(claim.Collection)
		if _, err := collection.InsertOne(t.Context(), claim.Filter); err != nil {
			t.Fatal(err)
		}
		if err := dialer.held.Load().deliver(); err != nil {
			t.Fatal(err)
		}
		applied := append(claim.Filter, bson.E{Key: "n", Value: 1})
		if err := collection.FindOne(t.Context(), applied).Err(); err != nil {
			t.Errorf("NoRetry=%v: the delayed write was not applied once: %v", noRetry, err)
		}
	}
}

func TestAnUnconfirmedWriteWithoutRetryHasAnUnknownOutcome(t *testing.T) {
	client := connect(t, options.Client().SetDialer(newServer(t).Dialer()))
	var failPoint bson.D
	err := bson.UnmarshalExtJSON([]byte(`{"configureFailPoint": "failCommand", "mode": {"times": 1},
		"data": {"failCommands": ["findAndModify"], "writeConcernError": {"code": 100, "errmsg": "x"}}
	}`), false, &failPoint)
	if err = errors.Join(err, client.Database("admin").RunCommand(t.Context(), failPoint).Err()); err != nil {
		t.Fatal(err)
	}
	claim := increment
	claim.Kind, claim.Upsert, claim.NoRetry = store.FindAndModify, true, true
	reply, err := mongostore.New(client.Database("d")).Run(t.Context(), claim)
	if !errors.Is(err, store.ErrUnknownOutcome) || reply.Document != nil {
		t.Errorf("got %v, %v", reply.Document, err)
	}
}

// delayingDialer fails the first request of increment's point, and holds it with its connection.
type delayingDialer struct {
	options.ContextDialer
	held atomic.Pointer[delayingConn]
}

func (d *delayingDialer) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := d.ContextDialer.DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return &delayingConn{Conn: conn, dialer: d}, nil
}

type delayingConn struct {
	net.Conn
	dialer  *delayingDialer
	request []byte
}

func (c *delayingConn) Write(b []byte) (int, error) {
	if bytes.Contains(b, []byte(increment.Point)) && c.dialer.held.CompareAndSwap(nil, c) {
		c.request = bytes.Clone(b)
		return 0, io.ErrClosedPipe
	}
	return c.Conn.Write(b)
}

func (c *delayingConn) Close() error {
	if c.dialer.held.Load() == c {
		return nil
	}
	return c.Conn.Close()
}

// deliver sends the held request and waits for its reply.
func (c *delayingConn) deliver() error {
	errDeadline := c.SetDeadline(time.Now().Add(time.Minute))
	_, errWrite := c.Conn.Write(c.request)
	_, errRead := c.Read(make([]byte, 4096))
	return errors.Join(errDeadline, errWrite, errRead, c.Conn.Close())
}
