// Command demo serves the console for a shop after an outage, on the embedded MongoDB model. It is
// a program of its own so that fencepost links nothing of the simulator.
package main

import (
	"context"
	"crypto/rand"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"

	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/engine/operate/console"
	"github.com/fencepost-sim/fencepost/engine/store/mongostore"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/wire"
	"github.com/fencepost-sim/fencepost/internal/testutil/outage"
)

func main() {
	port := flag.Int("port", 0, "the console's port on loopback (default: any free one)")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, *port, os.Stdout)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "demo:", err)
		os.Exit(1)
	}
}

const welcome = `Console: http://demo:%s@%s/

The payment provider was down, and is back: retry billing's failed orders.
One bad entry blocks the ledger: skip it. Failed payouts hold their accounts'
keys: retry or dismiss one, and its next payout runs. The command line works too:

  export FENCEPOST_MONGODB_URI='%s'
  go run ./cmd/fencepost status

Ctrl-C ends the demo. Nothing is saved.
`

func run(ctx context.Context, port int, out io.Writer) error {
	uri, stopModel, err := startModel()
	if err != nil {
		return err
	}
	defer stopModel()
	client, err := mongo.Connect(options.Client().ApplyURI(uri).SetHeartbeatInterval(time.Second))
	if err != nil {
		return err
	}
	defer client.Disconnect(context.Background())
	shop, err := outage.Start(ctx, mongostore.New(client.Database("shop")))
	if err != nil {
		return err
	}
	defer shop.Close()
	if err := shop.HoldKeys(ctx); err != nil {
		return err
	}
	token := rand.Text()
	handler, err := console.New(shop.Client, console.Options{AllowActions: true, Token: token})
	if err != nil {
		return err
	}
	listener, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", port))
	if err != nil {
		return err
	}
	fmt.Fprintf(out, welcome, token, listener.Addr(), uri)
	server := &http.Server{Handler: handler, ReadHeaderTimeout: 10 * time.Second}
	defer context.AfterFunc(ctx, func() { _ = server.Close() })()
	if err := server.Serve(listener); ctx.Err() == nil {
		return err
	}
	return nil
}

func startModel() (uri string, stop func(), err error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", nil, err
	}
	server := wire.NewServer(wire.Options{
		Model:  mongosim.NewReplicaSet(mongosim.Options{Name: "rs0"}, 1).Members()[0],
		Report: func(error) {}, // clients hang up
	})
	ctx, cancel := context.WithCancel(context.Background())
	go server.Serve(ctx, listener) // clients report its failure
	return "mongodb://" + listener.Addr().String() + "/shop", func() { cancel(); server.Close() }, nil
}
