// Package mongotest gives each test its own in-memory MongoDB on a loopback port, for use with your
// program's driver. It is the model that simrun serve runs: it starts in milliseconds and needs no
// Docker.
//
//	client, err := mongo.Connect(options.Client().ApplyURI(mongotest.Start(t)))
//
// The server is a replica set with transactions and change streams, and can inject faults.
// Unsupported features, such as text search, fail with the error NotImplemented (238).
//
// # Known differences from MongoDB
//
//   - A 2dsphere index accepts invalid geometry.
//   - Where several indexes fit, the model may choose another, so unsorted results come in another
//     order.
//   - An expression that fails for some documents may be evaluated for others than on the server.
//     Some type errors have other codes.
//   - Validation, write concern and collation errors have fewer details.
//   - A transaction that reads a collection dropped or renamed since its snapshot gets a transient
//     error.
//   - Later batches see new writes only for find without a collation, and for pipelines of $match
//     and $sort.
//   - An upsert that fails does not always create its collection. One whose filter can never match
//     still copies the filter's equalities.
//   - $pow and sums of doubles can differ in the last digits. Negative zero, date overflow and
//     infinity as a string differ.
//   - A $push of no elements with $sort can count as a change where the server sees none.
//   - Update events omit a field that was rewritten with the same value. Their removedFields, and
//     the fields of an upserted document, can come in another order.
//
// internal/backend/mongo/fidelity/testdata/known.txt lists the cases of the differential test that
// differ.
//
// # Limits
//
// The model has transactions, change streams, retryable writes, indexes, TTL, aggregation, views,
// validators, capped collections, collations of strength 1 to 3, and fail points. The oplog keeps
// 131,072 writes. setParameter accepts ttlMonitorSleepSecs and transactionLifetimeLimitSeconds. Its
// main gaps are:
//
//   - Text and geospatial queries. Text, 2dsphere, hashed and wildcard indexes can be created, but
//     no query uses them.
//   - Time series, mapReduce, $where, bitwise queries, $graphLookup, $setWindowFields, $bucketAuto,
//     $densify, $fill, and $merge with a pipeline or on other fields than _id.
//   - Decimal128 beyond basic arithmetic and averages, and sums of decimals and doubles.
//
// Input beyond these sizes is refused:
//
//	document                        16 MiB; 180 levels
//	BSON on the wire or in a dump   200 levels
//	field path                      200 components
//	one computed value              64 MiB; 200 levels
//	all that one stage computes     512 MiB
//	pipeline                        1,000 stages; sub-pipelines 20 deep
//	dump                            2.5 GiB of memory, or GOMEMLIMIT; 16 MiB for a metadata file
//
// The model passes MongoDB's driver specification tests: see
// internal/backend/mongo/wire/SPECIFICATIONS.md.
package mongotest

import (
	"context"
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/dumps"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/wire"
)

// Start serves an empty database until the test ends, and returns its connection string.
func Start(t testing.TB) (uri string) {
	t.Helper()
	return Options{}.Start(t)
}

// Serve is Start for a program that is no test, such as a demo. It serves until ctx ends.
func Serve(ctx context.Context) (uri string, err error) {
	listeners, uri, err := listen(1)
	if err != nil {
		return "", err
	}
	server := wire.NewServer(wire.Options{Model: mongosim.New(mongosim.Options{Name: "rs0"}), Report: func(error) {}})
	go func() {
		_ = server.Serve(ctx, listeners...) // its clients notice if it fails
		server.Close()
	}()
	return uri, nil
}

// Options configures the server. [Start] uses the zero value.
type Options struct {
	// Members is the size of the replica set, at most 7. Default 1.
	Members int
	// Version is the MongoDB release to emulate: 4.4, 5.0, 6.0, 7.0 or 8.0. Default 8.0.
	// MongoDB 9 is not modelled.
	Version string
	// Faults lists the faults to inject, one per line, in the format of simrun serve:
	//
	//	lose-reply command=insert collection=orders
	//
	// A fault that never fires fails the test, which would otherwise prove nothing.
	Faults string
	// Load is a folder written by mongodump, restored before the server starts.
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
		t.Fatalf("mongotest: Options.Members is %d; it must be from 1 to 7, or 0 for the default of 1", o.Members)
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
	listeners, uri, err := listen(members)
	if err != nil {
		t.Fatal(err)
	}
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
	return uri
}

// monitoring shortens the driver's heartbeat from 10 s. The server holds each hello for that long,
// and a Disconnect that races with the start of a hello waits for its reply.
const monitoring = "heartbeatFrequencyMS=500"

func listen(members int) (listeners []net.Listener, uri string, err error) {
	var hosts []string
	for range members {
		listener, err := (&net.ListenConfig{}).Listen(context.Background(), "tcp", "127.0.0.1:0")
		if err != nil {
			return nil, "", fmt.Errorf("mongotest: %w", err)
		}
		listeners, hosts = append(listeners, listener), append(hosts, listener.Addr().String())
	}
	return listeners, "mongodb://" + strings.Join(hosts, ",") + "/?replicaSet=rs0&" + monitoring, nil
}
