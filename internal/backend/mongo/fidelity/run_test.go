package fidelity

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"
)

const (
	blockedAfter = 500 * time.Millisecond // for steps that are expected to block
	giveUpAfter  = 20 * time.Second
)

func connect(t testing.TB, uri string) *mongo.Client {
	// After an error such as ShutdownInProgress, a streaming monitor needs 10 s to see the server.
	client, err := mongo.Connect(options.Client().ApplyURI(uri).SetRetryWrites(false).SetRetryReads(false).
		SetServerMonitoringMode(options.ServerMonitoringModePoll))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = client.Disconnect(context.Background()) })
	return client
}

// send returns the raw reply, even for an error.
func send(ctx context.Context, db *mongo.Database, command bson.D) (reply bson.D) {
	ctx, cancel := context.WithCancel(ctx) // a deadline would add maxTimeMS
	defer cancel()
	defer time.AfterFunc(giveUpAfter, cancel).Stop()
	raw, err := db.RunCommand(ctx, command).Raw()
	if failure, ok := errors.AsType[mongo.CommandError](err); ok {
		raw = failure.Raw
	} else if failure, ok := errors.AsType[mongo.WriteException](err); ok {
		raw = failure.Raw
	}
	if bson.Unmarshal(raw, &reply) != nil {
		return doc("noReply", fmt.Sprint(err))
	}
	return reply
}

// runner is the state of one case on one server.
type runner struct {
	t        testing.TB
	db       *mongo.Database
	sessions map[string]context.Context
	cursors  map[string]any // the last open one, by session
	vars     map[string]any
	events   int
	blocked  chan bson.D
}

// run returns the normalized answer to each step, and then the contents of the collections.
func run(t testing.TB, client *mongo.Client, c testCase) (answers []bson.D) {
	r := &runner{
		t: t, db: client.Database("fidelity"), sessions: map[string]context.Context{},
		cursors: map[string]any{}, vars: map[string]any{},
	}
	reset := doc("dropDatabase", 1)
	if c.plain {
		r.db, r.sessions[""] = client.Database("fidelity_plain"), t.Context()
		reset = doc("delete", "c", "deletes", bson.A{doc("q", doc(), "limit", 0)})
	}
	if reply := send(t.Context(), r.db, reset); get(reply, "ok") != 1.0 {
		t.Fatalf("before %s: %v", c.name, reply)
	}
	for _, s := range c.steps {
		reply := r.step(s)
		if id, _ := get(reply, "cursor", "id").(int64); id != 0 {
			r.cursors[s.session()] = get(reply, "cursor")
		}
		if s.is("mark") {
			r.vars["@time"] = get(reply, "operationTime")
		}
		answers = append(answers, normalize(reply, s))
	}
	for _, s := range c.steps {
		if s.is("begin") {
			r.step(parseStep(t, s.session()+" abort"))
		}
	}
	return append(answers, normalize(r.contents(), step{}))
}

// session is never ended: the driver would reuse it, and with it the transaction number.
func (r *runner) session(name string) context.Context {
	if r.sessions[name] == nil {
		session, err := r.db.Client().StartSession(options.Session().SetCausalConsistency(false))
		if err != nil {
			r.t.Fatal(err)
		}
		r.sessions[name] = mongo.NewSessionContext(r.t.Context(), session)
	}
	return r.sessions[name]
}

func (r *runner) step(s step) bson.D {
	ctx, db, cursor := r.session(s.session()), r.db, r.cursors[s.session()]
	if s.is("admin") {
		db = db.Client().Database("admin")
	}
	r.vars["@cursor"] = get(cursor, "id")
	command := rewrite("", s.command, func(_ string, v any) any {
		if name, ok := v.(string); ok && r.vars[name] != nil {
			return r.vars[name]
		}
		return v
	}).(bson.D)
	switch {
	case s.is("drain"):
		return r.drain(ctx, cursor)
	case s.is("join"):
		return <-r.blocked
	case s.is("blocks"):
		reply := make(chan bson.D, 1)
		go func() { reply <- send(ctx, db, command) }()
		for range 10 { // a pause of the machine uses up only one part of the wait
			time.Sleep(blockedAfter / 10)
		}
		r.blocked = reply
		return doc("blocked", len(reply) == 0)
	}
	return send(ctx, db, command)
}

// drain reads a change stream until it ends, fails, or is empty twice.
func (r *runner) drain(ctx context.Context, cursor any) bson.D {
	_, collection, _ := strings.Cut(fmt.Sprint(get(cursor, "ns")), ".")
	id, events, times := get(cursor, "id"), bson.A{}, map[any]bool{}
	for empty := 0; empty < 2 && id != int64(0); {
		reply := send(ctx, r.db, doc("getMore", id, "collection", collection, "maxTimeMS", 10))
		batch, ok := get(reply, "cursor", "nextBatch").(bson.A)
		if !ok {
			return reply
		}
		if len(batch) == 0 {
			empty++
		}
		id, events = get(reply, "cursor", "id"), append(events, batch...)
	}
	for _, event := range events {
		r.vars[fmt.Sprint("@token", r.events)] = get(event, "_id")
		r.events++
		times[get(event, "clusterTime")] = true
	}
	return doc("events", events, "id", id, "clusterTimes", int32(len(times)))
}

// contents reads the two collections that cases use.
func (r *runner) contents() bson.D {
	contents := doc()
	for _, name := range []string{"c", "d"} {
		reply := send(r.t.Context(), r.db, doc("find", name, "sort", doc("_id", 1), "batchSize", 1000))
		contents = append(contents, doc(name, get(reply, "cursor", "firstBatch"))...)
	}
	return contents
}
