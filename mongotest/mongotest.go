// Package mongotest gives a test a MongoDB of its own: the model that simrun serve runs, on a
// loopback port, for the driver of your program. It starts in milliseconds and needs no Docker.
//
//	client, err := mongo.Connect(options.Client().ApplyURI(mongotest.Start(t)))
//
// It is a replica set with transactions and change streams, and can be told to fail. What it does
// not have, such as text search, it refuses with the error NotImplemented (238).
package mongotest

import (
	"context"
	"net"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/sim/dumps"
	"github.com/fencepost-sim/fencepost/sim/mongosim"
	"github.com/fencepost-sim/fencepost/sim/wire"
)

// Start serves an empty database until the test ends, and returns its connection string.
func Start(t testing.TB) (uri string) {
	t.Helper()
	return Options{}.Start(t)
}

// Options are for tests that need more. The zero value is what [Start] takes.
type Options struct {
	// Members of the replica set. Default 1.
	Members int
	// Version is the release of MongoDB that it behaves as: 4.4, 5.0, 6.0, 7.0 or 8.0. Default 8.0.
	Version string
	// Faults is a plan of what goes wrong, one fault a line, as simrun serve takes it:
	//
	//	lose-reply command=insert collection=orders
	//
	// A fault that never fires fails the test, since it then shows nothing.
	Faults string
	// Load is a folder that mongodump has written. Its collections are there from the start.
	Load string
}

// Start serves a database until the test ends, and returns its connection string.
func (o Options) Start(t testing.TB) (uri string) {
	t.Helper()
	plan, err := wire.ParseFaults(o.Faults)
	if err != nil {
		t.Fatalf("mongotest: Options.Faults: %v", err)
	}
	if o.Members < 0 || o.Members > 7 {
		t.Fatalf("mongotest: Options.Members is %d; allowed: 1 to 7, or 0 for 1", o.Members)
	}
	version, err := mongosim.ParseVersion(o.Version)
	if err != nil {
		t.Fatalf("mongotest: Options.Version: %v", err)
	}
	members := max(1, o.Members)
	server := wire.NewServer(wire.Options{
		Model:  mongosim.NewReplicaSet(mongosim.Options{Name: "rs0", Version: version}, members).Members()[0],
		Faults: plan, Struck: func(wire.Fault, string) {}, Report: func(error) {}, // clients hang up when tests end
	})
	if o.Load != "" {
		if err := dumps.Load(server, o.Load); err != nil {
			t.Fatalf("mongotest: Options.Load: %v", err)
		}
	}
	listeners, hosts := listen(t, members)
	ctx, stop := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- server.Serve(ctx, listeners...) }()
	t.Cleanup(func() {
		stop()
		server.Close()
		if err := <-ended; err != nil {
			t.Errorf("mongotest: %v", err)
		}
		for _, fault := range server.Unstruck() {
			t.Errorf("mongotest: this fault was never injected: %v", fault)
		}
	})
	return "mongodb://" + strings.Join(hosts, ",") + "/?replicaSet=rs0&" + monitoring
}

// monitoring has the driver ask twice a second how the server is. Usually it asks once in ten
// seconds, and the server answers only then. A client that is disconnected while the driver begins
// to ask waits for that answer.
const monitoring = "heartbeatFrequencyMS=500"

func listen(t testing.TB, members int) (listeners []net.Listener, hosts []string) {
	t.Helper()
	for range members {
		listener, err := (&net.ListenConfig{}).Listen(context.Background(), "tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatalf("mongotest: %v", err)
		}
		listeners, hosts = append(listeners, listener), append(hosts, listener.Addr().String())
	}
	return listeners, hosts
}
