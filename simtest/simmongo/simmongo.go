// Package simmongo adds MongoDB and the event delivery engine to the worlds of package simtest.
//
//	simmongo.Insert(w, "stock", bson.M{"_id": "lamp", "left": 1})
//	w.Go("shop", func(ctx context.Context, p *simtest.Process) error {
//		return yours.Sell(ctx, simmongo.Database(p), "lamp")
//	})
//	w.Exec("billing", simtest.Program{Main: main, Env: []string{"MONGODB_URI=" + simmongo.ProgramURI}})
//
// In a test that imports this package, each world has one empty database server. It is a model, so
// nothing has to be installed. The official driver connects to it, and every command is an
// injection point, such as driver.insert. A check reads with [Documents].
//
// [Engine] opens an engine on that server. The invariants of package properties are then checked
// too, and by default the run lasts until every event has been delivered.
package simmongo

import (
	"fmt"
	"net"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
	"github.com/fencepost-sim/fencepost/internal/enginetest/mongodriver"
	"github.com/fencepost-sim/fencepost/sim"
	"github.com/fencepost-sim/fencepost/simtest"
)

// ProgramURI is replaced in the Args and Env of a simtest.Program by the process's connection
// string, which [URI] returns.
const ProgramURI = "mongodb://simtest.invalid"

// URI returns a connection string for code that creates its own client, with either version of the
// MongoDB driver. Without simtest.Main, the client also needs [Dialer]:
//
//	client, err := mongo.Connect(options.Client().ApplyURI(simmongo.URI(p)).SetDialer(simmongo.Dialer()))
func URI(p *simtest.Process) string {
	own := processOf(p)
	own.contact.Here()
	return own.clients.URI(own.sim)
}

// Dialer returns a dialer that connects a MongoDB client to the simulated world.
func Dialer() mongodriver.Dialer {
	if simos.Available() { // other addresses go to the simulated network
		return mongodriver.Dialer{Next: &net.Dialer{}}
	}
	return mongodriver.Dialer{}
}

// Client returns the process's client. It is the official driver, including its retries. Only the
// options of the first call apply, and server addresses in them are ignored. It panics if the
// options are invalid.
func Client(p *simtest.Process, opts ...*options.ClientOptions) *mongo.Client {
	own := processOf(p)
	own.contact.Here()    // a crashed incarnation must not get the next one's client
	own.connecting.Lock() // several goroutines of the process may call Client
	defer own.connecting.Unlock()
	if own.client == nil {
		client, err := own.clients.Connect(own.sim, opts...)
		if err != nil {
			panic(err)
		}
		own.client = client
	}
	return own.client
}

// Database returns the default database of [Client], "app", which [Documents] reads and [Insert]
// seeds.
func Database(p *simtest.Process) *mongo.Database { return Client(p).Database(sim.Database) }

// Documents returns the documents of a collection in [Database], in insertion order. It is
// for checks: no fault affects it. It panics if a document does not decode into T. If that
// database is not in use, and just one other has the collection, it reads that one. If no run of a
// search uses the collection, the test passes only in part, since the check has seen nothing.
func Documents[T any](w *simtest.World, collection string) []T {
	return read[T](runOf(w), namespace{collection: collection})
}

// DocumentsIn is [Documents] for a database that the test names.
func DocumentsIn[T any](w *simtest.World, database, collection string) []T {
	return read[T](runOf(w), namespace{database, collection})
}

func read[T any](w *run, n namespace) []T {
	w.checked = with(w.checked, n)
	if n.database == "" {
		n.database = w.databaseOf(n.collection)
	}
	var all []T
	for _, document := range w.committed(n.database, n.collection) {
		var one T
		raw, err := bson.Marshal(document)
		if err == nil {
			err = bson.Unmarshal(raw, &one)
		}
		if err != nil {
			panic(fmt.Sprintf("simmongo: a document of %s does not decode into %T: %v", n.collection, one, err))
		}
		all = append(all, one)
	}
	return all
}

// Insert seeds a collection in [Database] before the run, without faults. Each argument is one
// document, and it panics if that cannot be inserted. Without documents it declares a collection
// that [Documents] may read although no run uses it.
func Insert(w *simtest.World, collection string, documents ...any) {
	runOf(w).seeded = with(runOf(w).seeded, collection)
	if runOf(w).test.IsSeeded() {
		return
	}
	for _, one := range documents {
		var document bson.D
		raw, err := bson.Marshal(one)
		if err != nil {
			panic(fmt.Sprintf("simmongo.Insert: %T does not encode as a document of %s; pass each as an argument of its own: %v", one, collection, err))
		}
		err = bson.Unmarshal(raw, &document)
		if err == nil {
			err = runOf(w).sim.Insert(collection, document)
		}
		if err != nil {
			panic(fmt.Sprintf("simmongo.Insert: %T into %s: %v", one, collection, err))
		}
	}
}
