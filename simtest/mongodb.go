//go:build !fencepost_core

package simtest

// MongoDB in a test. The build tag fencepost_core leaves it out; see core_only.go.

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
	"github.com/fencepost-sim/fencepost/sim"
	"github.com/fencepost-sim/fencepost/sim/mongodriver"
)

// Documents returns the documents of a collection in [Process.Database], in insertion order. It is
// for checks: no fault affects it. It panics if a document does not decode into T. If that
// database is not in use, and just one other has the collection, it reads that one.
func Documents[T any](w *World, collection string) []T {
	return DocumentsIn[T](w, w.databaseOf(collection), collection)
}

// DocumentsIn is [Documents] for a database that the test names.
func DocumentsIn[T any](w *World, database, collection string) []T {
	var all []T
	for _, document := range w.committed(database, collection) {
		var one T
		raw, err := bson.Marshal(document)
		if err == nil {
			err = bson.Unmarshal(raw, &one)
		}
		if err != nil {
			panic(fmt.Sprintf("simtest: a document of %s does not decode into %T: %v", collection, one, err))
		}
		all = append(all, one)
	}
	return all
}

// Insert seeds a collection in [Process.Database] before the run, without faults. It panics if a
// document cannot be inserted.
func (w *World) Insert(collection string, documents ...any) {
	if w.stores.isSeeded {
		return
	}
	for _, one := range documents {
		var document bson.D
		raw, err := bson.Marshal(one)
		if err == nil {
			err = bson.Unmarshal(raw, &document)
		}
		if err == nil {
			err = w.sim.Insert(collection, document)
		}
		if err != nil {
			panic(fmt.Sprintf("simtest: World.Insert: %T into %s: %v", one, collection, err))
		}
	}
}

// MongoURI is replaced in Program.Args and Program.Env by the process's connection string, which
// [Process.URI] returns.
const MongoURI = "mongodb://simtest.invalid"

// Mongo returns the process's client for the simulated MongoDB. It is the official driver,
// including its retries. Only the options of the first call apply, and server addresses in them are
// ignored. It panics if the options are invalid.
func (p *Process) Mongo(opts ...*options.ClientOptions) *mongo.Client {
	p.contact.Here()    // a crashed incarnation must not get the next one's client
	p.connecting.Lock() // several goroutines of the process may call Mongo
	defer p.connecting.Unlock()
	if p.client == nil {
		client, err := p.world.clients.Connect(p.sim, opts...)
		if err != nil {
			panic(err)
		}
		p.client = client
	}
	return p.client
}

// Database returns the default database of [Process.Mongo], which [Documents] reads and
// [World.Insert] seeds.
func (p *Process) Database() *mongo.Database { return p.Mongo().Database(sim.Database) }

// URI returns a connection string for code that creates its own client, with either version of the
// MongoDB driver. Without [Main], the client also needs [Process.Dialer]:
//
//	client, err := mongo.Connect(options.Client().ApplyURI(p.URI()).SetDialer(p.Dialer()))
func (p *Process) URI() string {
	p.contact.Here()
	return p.world.clients.URI(p.sim)
}

// Dialer returns a dialer that connects a MongoDB client to the simulated world.
func (p *Process) Dialer() mongodriver.Dialer {
	if simos.Available() { // other addresses go to the simulated network
		return mongodriver.Dialer{Next: &net.Dialer{}}
	}
	return mongodriver.Dialer{}
}

// noBackend passes every address on to the simulated network.
type noBackend struct{}

func (noBackend) DialContext(context.Context, string, string) (net.Conn, error) { return nil, nil }

// clients is what a Process needs to reach MongoDB.
type clients struct {
	sim        *sim.Process
	client     *mongo.Client
	connecting sync.Mutex
}

// expand replaces MongoURI in an argument or a variable of a program.
func (p *Process) expand(text string) string {
	if !strings.Contains(text, MongoURI) {
		return text
	}
	return strings.ReplaceAll(text, MongoURI, p.world.clients.URI(p.sim))
}

func dialMongo(ctx context.Context, _ *simos.Process, network, address string) (net.Conn, error) {
	return mongodriver.Dialer{Next: noBackend{}}.DialContext(ctx, network, address)
}

func (w *World) hasUnusedURI() bool { return w.clients.Unheard() }

func (w *World) saveDocuments() (restore func(*World) error) {
	oplog := slices.Clone(w.sim.Model().OplogSince(0))
	return func(later *World) error { return later.sim.Model().Replay(oplog) }
}
