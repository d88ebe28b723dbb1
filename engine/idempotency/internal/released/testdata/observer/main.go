// Observer is one application for every release since 8f79ceb7. It prints what its handlers and its
// payment provider saw, as "name: value". Its first run leaves work in flight for its second.
//
// Usage: observer URI DATABASE first|second
package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/big"
	"os"
	"reflect"
	"strings"
	"sync"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/enginemongo"
	"github.com/fencepost-sim/fencepost/engine/idempotency/mongoclaims"
	"github.com/fencepost-sim/fencepost/engine/operate"
	"github.com/fencepost-sim/fencepost/engine/store/mongostore"
	"github.com/fencepost-sim/fencepost/internal/samplecodec"
)

type (
	job     struct{ Wait time.Duration }
	money   struct{ cents int64 }
	inCents struct{ Cents int64 }
	label   string
	email   string
	invoice struct {
		Amount *big.Int
		Wait   time.Duration
	}
)

var (
	ctx      = context.Background()
	first    = os.Args[3] == "first"
	onCall   = operate.Request{By: "oncall", Reason: "test"}
	database *mongo.Database
	operator *operate.Client
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func open(database *mongo.Database, group string) *engine.Engine {
	return must(engine.Open(ctx, engine.Options{
		Store: mongostore.New(database), ConsumerGroup: group, PollInterval: 500 * time.Millisecond,
		Workers: 16, Logger: slog.New(slog.DiscardHandler),
	}))
}

func await(collection string, filter bson.M, n int64) {
	for must(database.Collection("orionjs.pulse."+collection).CountDocuments(ctx, filter)) < n {
		time.Sleep(100 * time.Millisecond)
	}
}

func main() {
	registry := samplecodec.Milliseconds()
	samplecodec.Convert(registry, func(m money) inCents { return inCents{m.cents} }, func(c inCents) money { return money{c.Cents} })
	samplecodec.Convert(registry, (*big.Int).String, func(text string) *big.Int { n, _ := new(big.Int).SetString(text, 10); return n })
	samplecodec.Convert(registry,
		func(e email) string { return strings.ToLower(string(e)) }, func(text string) email { return email(strings.ToLower(text)) })
	database = must(mongo.Connect(options.Client().ApplyURI(os.Args[1]).SetRegistry(registry))).Database(os.Args[2])
	operator = must(operate.New(operate.Options{Store: mongostore.New(database)}))
	eng, guard := open(database, "new"), must(mongoclaims.Init(ctx, database, "billing", idempotency.Config{}))
	var all sync.WaitGroup
	all.Go(func() { payloads(eng) })
	all.Go(func() { ages(eng) })
	for _, story := range []string{"plain", "takeover", "inherited", "snoozed", "removal", "rebuilt", "reflected"} {
		all.Go(func() { keys(eng, guard, story) })
	}
	if !first {
		markers := must(enginemongo.Init(ctx, database, enginemongo.Options{}))
		all.Go(func() { guardInTransaction(guard, markers) })
		all.Go(func() { rerun(eng, markers) })
		all.Go(func() { secondGuard(eng) })
		all.Go(collation)
		all.Go(droppedCollection)
		all.Go(tunedIndexes)
		all.Go(slowProbes)
		all.Go(duplicateBesideLostIndexes)
		all.Go(func() { skipInTransaction(eng) })
		all.Go(func() { skipBesideAnotherClient(eng) })
		all.Go(func() { circuitBreaker(markers) })
		all.Go(func() { quota(markers) })
		all.Go(droppedTTLOfClaims)
		all.Go(guardsUnderCollations)
		all.Go(guardsWithoutARight)
	}
	all.Wait()
	must(0, eng.Close(ctx))
}

func payloads(eng *engine.Engine) {
	override := open(database.Client().Database(database.Name(),
		options.Database().SetRegistry(bson.NewRegistry()).SetBSONOptions(&options.BSONOptions{})), "override")
	sent := job{5 * time.Second}
	payload[job]("same type", eng, eng, sent)
	payload[job]("relayed duration", eng, eng, bson.Raw(must(bson.Marshal(bson.M{"wait": int64(5000)}))))
	payload[money]("relayed money", eng, eng, bson.M{"cents": int64(1999)})
	payload[*big.Int]("text for a codec", eng, eng, "1999")
	payload[label]("codec to named string", eng, eng, big.NewInt(1999))
	payload[inCents]("codec to struct", eng, eng, money{1999})
	payload[job]("within the override", override, override, sent)
	payload[job]("from the override", override, eng, sent)
	payload[job]("to the override", eng, override, sent)
	other := open(database.Client().Database(database.Name(), options.Database().SetRegistry(samplecodec.BigInts())), "other")
	payload[job]("from another registry", other, eng, sent)
	payload[invoice]("beside another registry's codec", other, eng, invoice{big.NewInt(1999), sent.Wait})
	payload[email]("for a codec that normalizes", other, eng, email("Ada@Shop"))
	payload[map[uint64]time.Duration]("under unsigned keys", other, eng, map[uint64]time.Duration{1: sent.Wait})
	// The comparison migrates this event when it upgrades.
	optionsOnly := open(database.Client().Database(database.Name(),
		options.Database().SetRegistry(bson.NewRegistry()).SetBSONOptions(&options.BSONOptions{NilSliceAsEmpty: true})), "options")
	payload[invoice]("ambiguous", optionsOnly, eng, bson.M{"amount": "1999", "wait": int64(5000)})
}

func payload[T any](name string, from, to *engine.Engine, sent any) {
	if first {
		must(engine.NewTopic[any](name).Publish(ctx, from, sent))
		return
	}
	got := make(chan any, 2)
	subscription := must(engine.NewTopic[T](name).Subscribe(ctx, to,
		engine.SubscribeOptions{OffsetReset: engine.Earliest, MaxRetries: engine.NoRetries},
		func(_ context.Context, e engine.Event[T]) error { got <- e.Data; return nil }))
	defer subscription.Unsubscribe()
	await("deliveries", bson.M{"topic": name, "status": bson.M{"$ne": "pending"}}, 1)
	got <- "refused"
	fmt.Printf("%s: %v\n", name, <-got)
}

// keys charges for an event in each run. The provider's first reply is lost.
func keys(eng *engine.Engine, guard *idempotency.Guard, story string) {
	topic, charges := engine.NewTopic[int](story), database.Collection("charges")
	pay := func(ctx context.Context) error {
		claim, _ := idempotency.ClaimFromContext(ctx)
		must(charges.InsertOne(ctx, bson.M{"story": story, "key": claim.Key}))
		switch {
		case !first:
			return nil
		case story == "snoozed":
			return engine.Snooze(time.Hour)
		}
		return engine.RetryAfter(errors.New("no reply"), time.Hour)
	}
	charge := idempotency.Handler(guard, func(ctx context.Context, _ engine.Event[int]) error { return pay(ctx) })
	chargeLabel := idempotency.Handler(guard, func(ctx context.Context, _ engine.Event[label]) error { return pay(ctx) })
	handler := func(ctx context.Context, e engine.Event[int]) error {
		switch story {
		case "rebuilt":
			e = engine.Event[int]{ID: e.ID, Topic: e.Topic, ConsumerGroup: e.ConsumerGroup}
		case "reflected":
			return chargeLabel(ctx, mapped(e))
		}
		return charge(ctx, e)
	}
	publishFor := func(group string) string { // the key makes it one event
		id := must(topic.Publish(ctx, eng, 1, engine.PublishOptions{Key: "order"}))
		await("history", bson.M{"eventId": id, "consumerGroup": group, "nextAttemptAt": bson.M{"$gt": time.Now().Add(time.Minute)}}, 1)
		return id
	}
	subscribe := engine.SubscribeOptions{Unordered: true}
	if first && story != "plain" {
		old := open(database, "old")
		must(topic.Subscribe(ctx, old, subscribe, handler))
		if story == "inherited" {
			publishFor("old")
		}
		must(0, old.Close(ctx))
	}
	if story != "plain" {
		subscribe.Replaces = "old"
	}
	must(topic.Subscribe(ctx, eng, subscribe, handler))
	if first && story == "removal" {
		must(operator.Remove(ctx, operate.Scope{Group: "old", Topic: story}, onCall))
	}
	id := publishFor("new")
	if first {
		return
	}
	must(operator.Retry(ctx, operate.Ref{Group: "new", EventID: id}, onCall))
	await("deliveries", bson.M{"eventId": id, "status": "success"}, 1)
	var seen []string
	must(0, charges.Distinct(ctx, "key", bson.M{"story": story}).Decode(&seen))
	fmt.Printf("keys, %s: %d\n", story, len(seen))
	if story == "plain" {
		fmt.Println("the key:", seen)
	}
}

// mapped copies the exported fields by reflection, as a mapping library does.
func mapped(from engine.Event[int]) (to engine.Event[label]) {
	for field, value := range reflect.ValueOf(from).Fields() {
		if field.IsExported() && field.Name != "Data" {
			reflect.ValueOf(&to).Elem().FieldByName(field.Name).Set(value)
		}
	}
	return to
}

// ages has an outage in which the oldest event is due last, and a reminder that is not due.
func ages(eng *engine.Engine) {
	const newer = 201
	outage, reminders := engine.NewTopic[bool]("outage"), engine.NewTopic[bool]("reminders")
	for _, topic := range []engine.Topic[bool]{outage, reminders} {
		must(topic.Subscribe(ctx, eng, engine.SubscribeOptions{Unordered: true}, func(_ context.Context, oldest engine.Event[bool]) error {
			if oldest.Data {
				return engine.RetryAfter(errors.New("503"), 2*time.Hour)
			}
			return engine.RetryAfter(errors.New("503"), time.Hour)
		}))
	}
	if first {
		must(outage.Publish(ctx, eng, true))
		must(reminders.Publish(ctx, eng, true, engine.PublishOptions{Delay: time.Hour}))
		time.Sleep(2 * time.Second) // stamps have whole seconds
		return
	}
	published := time.Now().Add(-2 * time.Second) // at the latest
	must(outage.PublishAll(ctx, eng, make([]engine.Message[bool], newer)))
	await("history", bson.M{"topic": "outage", "attempt": 2}, newer+1)
	await("history", bson.M{"topic": "reminders"}, 1)
	atLeast := time.Since(published)
	for _, b := range must(eng.Backlog(ctx)) {
		if b.Topic == "outage" || b.Topic == "reminders" {
			fmt.Printf("%s: %d waiting, as old as the first event: %v\n", b.Topic, b.Waiting, b.Age >= atLeast)
		}
	}
}
