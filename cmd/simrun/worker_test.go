package main

// A user's service for the tests of real processes: our engine, without the comments that name its
// steps. The test binary becomes this service if its first argument is serviceArgument.

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"
	"go.mongodb.org/mongo-driver/v2/x/mongo/driver/connstring"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/idempotency/enginemongo"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/engine/store/mongostore"
	"github.com/fencepost-sim/fencepost/internal/chaos/history"
	"github.com/fencepost-sim/fencepost/internal/chaos/rig"
)

const serviceArgument = "uncommented-service"

// uncommented removes the step from each command.
type uncommented struct{ store.Store }

func (s uncommented) Run(ctx context.Context, command store.Command) (store.Reply, error) {
	command.Point = ""
	return s.Store.Run(ctx, command)
}

func (s uncommented) Watch(ctx context.Context, watch store.Watch) (store.Stream, error) {
	watch.Point = ""
	return s.Store.Watch(ctx, watch)
}

// testService holds the flags of the service.
type testService struct {
	mutant, body, send, flaw                      string
	ordered, atMostOnce, stubborn, silent, abrupt bool
	// write is how the handler writes to the ledger. See writeLine, also for marker.
	write, marker string
	// jobs makes the service a worker of the queue in jobs_test.go, and publish its publisher.
	jobs, publish bool
	// charge is how the handler calls its provider, and provider is that URL. See chargeCard.
	charge, provider string
	// ledger names another database for the ledger. pays adds to a field of the job.
	ledger string
	// watches makes a worker of the jobs wait on a change stream too.
	watches          bool
	pays             bool
	retention, lease time.Duration
	// ownAgent makes the client ignore the proxy variables.
	ownAgent bool
	// hangsUp makes the handler begin with a call that it gives up in the midst of its handshake.
	hangsUp bool
	listen  string
	topics  string
}

func runTestService(args []string) error {
	var s testService
	flags := flag.NewFlagSet(serviceArgument, flag.ContinueOnError)
	flags.StringVar(&s.mutant, "mutant", "", "enable a known bug")
	flags.StringVar(&s.body, "body", "", "post this, and not the event")
	flags.StringVar(&s.send, "send", "", "a command in JSON, which is sent again and again")
	flags.BoolVar(&s.ordered, "ordered", false, "handle one event at a time")
	flags.BoolVar(&s.atMostOnce, "at-most-once", false, "never retry")
	flags.BoolVar(&s.stubborn, "stubborn", false, "ignore the handler's context")
	flags.BoolVar(&s.silent, "silent", false, "do not post events")
	flags.BoolVar(&s.abrupt, "abrupt", false, "exit at SIGTERM, without Close")
	flags.StringVar(&s.write, "write", "", "insert, upsert, first-attempt, misses-once, guarded or unsteady")
	flags.StringVar(&s.marker, "marker", "", "a path that does not exist yet")
	flags.BoolVar(&s.jobs, "jobs", false, "work on a queue that does not follow the protocol")
	flags.StringVar(&s.flaw, "flaw", "", "a bug of that queue, or a shape such as relay")
	flags.BoolVar(&s.publish, "publish", false, "publish to that queue")
	flags.StringVar(&s.charge, "charge", "", "plain, keyed, changing (keyed, with the time), final (keyed, gives up at 409) or careless (ignores the status)")
	flags.StringVar(&s.provider, "provider", "http://pay.example", "with $NAME for a variable")
	flags.StringVar(&s.ledger, "ledger", "", "the database of the ledger")
	flags.BoolVar(&s.watches, "watches", false, "take a job when it is inserted")
	flags.BoolVar(&s.pays, "pays", false, "add to the job's paidCents")
	flags.DurationVar(&s.retention, "retention", 0, "of the history")
	flags.DurationVar(&s.lease, "lease", 0, "in place of a short one")
	flags.BoolVar(&s.ownAgent, "own-agent", false, "connect directly")
	flags.BoolVar(&s.hangsUp, "hangs-up", false, "give a call up once its server has shown a certificate")
	flags.StringVar(&s.listen, "listen", "", "the address of a health check")
	flags.StringVar(&s.topics, "topics", "order.created", "separated by commas")
	if err := flags.Parse(args); err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	uri, err := connstring.ParseAndValidate(os.Getenv(rig.URIVariable))
	if err != nil {
		return err
	}
	client, err := mongo.Connect(options.Client().SetTimeout(5 * time.Second).ApplyURI(uri.Original))
	if err != nil {
		return err
	}
	db := client.Database(uri.Database)
	if s.listen != "" && !s.publish {
		listener, err := net.Listen("tcp", s.listen)
		if err != nil {
			return err
		}
		defer listener.Close()
	}
	switch {
	case s.publish:
		return s.publishJobs(ctx, db)
	case s.jobs:
		return s.workOnJobs(ctx, db)
	}
	eng, err := s.subscribe(ctx, db)
	if err != nil {
		return err
	}
	if err := s.wait(ctx, db); err != nil || s.abrupt {
		return err
	}
	return eng.Close(context.Background())
}

// wait returns at SIGTERM.
func (s testService) wait(ctx context.Context, db *mongo.Database) error {
	var command bson.D
	if s.send == "" {
		<-ctx.Done()
	} else if err := bson.UnmarshalExtJSON([]byte(s.send), false, &command); err != nil {
		return err
	}
	for ctx.Err() == nil {
		_ = db.RunCommand(ctx, command).Err() // faults may fail it
		time.Sleep(100 * time.Millisecond)
	}
	return nil
}

func (s testService) subscribe(ctx context.Context, db *mongo.Database) (*engine.Engine, error) {
	var commands store.Store = uncommented{mongostore.New(db)}
	if s.mutant != "" {
		mutant, err := lookupMutant(s.mutant)
		if err != nil {
			return nil, err
		}
		commands = mutant.Bug().Decorate("", commands)
	}
	eng, err := engine.Open(ctx, engine.Options{
		Store: commands, ConsumerGroup: "billing", CollectionPrefix: "shop.queue",
		LockTimeout: cmp.Or(s.lease, 2*time.Second), PollInterval: max(200*time.Millisecond, s.lease/30),
		HistoryRetention: s.retention,
	})
	if err != nil {
		return nil, err
	}
	policy := engine.SubscribeOptions{Unordered: !s.ordered, RetryDelay: 50 * time.Millisecond}
	if s.atMostOnce {
		policy.Delivery = engine.AtMostOnce
	}
	handler := func(ctx context.Context, event engine.Event[bson.M]) error {
		if err := s.post(ctx, event); err != nil {
			return err
		}
		if err := s.chargeCard(ctx, event.ID); err != nil {
			return err
		}
		return s.writeLine(ctx, db, event.ID, event.Attempt)
	}
	if s.write == "guarded" {
		guard, err := enginemongo.Init(ctx, db, enginemongo.Options{})
		if err != nil {
			return nil, err
		}
		handler = enginemongo.Handler(guard, handler)
	}
	for topic := range strings.SplitSeq(s.topics, ",") {
		if _, err := engine.NewTopic[bson.M](topic).Subscribe(ctx, eng, policy, handler); err != nil {
			return nil, err
		}
	}
	return eng, nil
}

// writeLine writes an event's line of the ledger. Only an upsert is correct without a guard: an
// insert doubles the line on a retry, and "first-attempt" takes a retry for a duplicate.
func (s testService) writeLine(ctx context.Context, db *mongo.Database, event string, attempt int) (err error) {
	ledger := db.Client().Database(cmp.Or(s.ledger, db.Name())).Collection("ledger")
	line := bson.M{"event": event, "kind": "charge", "at": time.Now(), "process": os.Getpid()}
	switch s.write {
	case "insert", "guarded":
		_, err = ledger.InsertOne(ctx, line)
	case "misses-once": // only the first retry of all processes, which creates the marker
		if attempt > 1 && os.Mkdir(s.marker, 0o777) == nil {
			return nil
		}
		fallthrough
	case "upsert":
		_, err = ledger.UpdateOne(ctx, bson.M{"_id": event}, bson.M{"$setOnInsert": line}, options.UpdateOne().SetUpsert(true))
	case "unsteady": // too long for an ID, and never the same
		_, err = ledger.InsertOne(ctx, bson.M{"event": event, "blob": strings.Repeat(rand.Text(), 8)})
	case "first-attempt":
		if attempt == 1 {
			_, err = ledger.InsertOne(ctx, line)
		}
	}
	return err
}

// chargeCard calls an outside service, and prints its own credential as a careless program does.
func (s testService) chargeCard(ctx context.Context, event string) error {
	if s.hangsUp {
		hangUp("metrics.example")
	}
	if s.charge == "" {
		return nil
	}
	fmt.Println("charging with", os.Getenv("PAY_SECRET"))
	body := `{"cents": 100}`
	if s.charge == "changing" {
		body = fmt.Sprintf(`{"cents": 100, "at": %q}`, time.Now().Format(time.RFC3339Nano))
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, os.ExpandEnv(s.provider)+"/charges", strings.NewReader(body))
	if err != nil {
		return err
	}
	if s.charge != "plain" && s.charge != "careless" {
		request.Header.Set("Idempotency-Key", event)
	}
	client := http.DefaultClient
	if s.ownAgent {
		client = &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	}
	answer, err := client.Do(request)
	if err != nil {
		return err
	}
	if answer.StatusCode != http.StatusOK && s.charge != "careless" {
		err = errors.New(answer.Status)
	}
	if answer.StatusCode == http.StatusConflict && s.charge == "final" {
		err = errDeclined
	}
	return errors.Join(err, answer.Body.Close())
}

func hangUp(host string) {
	if conn, err := net.Dial("tcp", host+":443"); err == nil {
		_ = tls.Client(conn, &tls.Config{ServerName: host, VerifyConnection: func(tls.ConnectionState) error { return conn.Close() }}).Handshake()
	}
}

// errDeclined ends a job without its line in the ledger.
var errDeclined = errors.New("the card is declined")

// post makes the handler visible.
func (s testService) post(ctx context.Context, event engine.Event[bson.M]) error {
	if s.silent {
		return nil
	}
	if s.stubborn {
		ctx = context.WithoutCancel(ctx)
	}
	body, err := json.Marshal(event)
	if err != nil {
		return err
	}
	if s.body != "" {
		body = []byte(s.body)
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, os.Getenv(history.HandlerVariable), bytes.NewReader(body))
	if err != nil {
		return err
	}
	answer, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	if answer.StatusCode != http.StatusNoContent {
		err = errors.New(answer.Status)
	}
	return errors.Join(err, answer.Body.Close())
}
