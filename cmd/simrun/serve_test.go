package main

import (
	"bufio"
	"context"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/store/mongostore"
)

// syncBuffer collects a server's output while clients are running.
type syncBuffer struct {
	mu   sync.Mutex
	text strings.Builder
}

func (s *syncBuffer) Write(text []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text.Write(text)
}

func (s *syncBuffer) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text.String()
}

// startServer runs simrun serve on a free port until the test ends, and returns its connection
// string and its stderr.
func startServer(t *testing.T, args ...string) (uri string, stderr *syncBuffer) {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	out, written := io.Pipe()
	stderr = &syncBuffer{}
	ended := make(chan error, 1)
	go func() {
		err := execute(ctx, append([]string{"serve", "--listen", "127.0.0.1:0"}, args...), written, stderr)
		_ = written.CloseWithError(err)
		ended <- err
	}()
	t.Cleanup(func() {
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	line, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		t.Fatal(err)
	}
	return line[strings.Index(line, "mongodb://") : len(line)-1], stderr
}

func planFile(t *testing.T, plan string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "plan")
	if err := os.WriteFile(path, []byte(plan), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func connect(t *testing.T, uri string) *mongo.Client {
	t.Helper()
	// Disconnect sometimes waits for the next heartbeat, which is usually ten seconds away.
	client, err := mongo.Connect(options.Client().ApplyURI(uri).SetHeartbeatInterval(time.Second / 2))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = client.Disconnect(context.Background()) })
	return client
}

func TestDriverRetriesAWriteWhoseReplyServeDrops(t *testing.T) {
	uri, stderr := startServer(t, "--faults", planFile(t, "# the first insert\nlose-reply command=insert\n"))
	orders := connect(t, uri).Database("shop").Collection("orders")
	if _, err := orders.InsertOne(t.Context(), bson.D{{Key: "_id", Value: 1}}); err != nil {
		t.Fatal(err)
	}
	if n, err := orders.CountDocuments(t.Context(), bson.D{}); n != 1 || err != nil {
		t.Errorf("%d orders, %v", n, err)
	}
	if stderr.String() != "simrun: fault lose-reply insert\n" {
		t.Errorf("stderr: %q", stderr)
	}
}

func TestFirstHelloListsAllMembers(t *testing.T) {
	for range 5 { // repeated to catch a race at startup
		uri, _ := startServer(t, "--members", "3")
		hosts := strings.Split(uri[len("mongodb://"):strings.Index(uri, "/?")], ",")
		for _, host := range hosts {
			var hello struct{ Hosts []string }
			direct := connect(t, "mongodb://"+host+"/?directConnection=true")
			if err := direct.Database("admin").RunCommand(t.Context(), bson.D{{Key: "hello", Value: 1}}).Decode(&hello); err != nil {
				t.Fatal(err)
			}
			if !reflect.DeepEqual(hello.Hosts, hosts) {
				t.Errorf("%s lists %v; want %v", host, hello.Hosts, hosts)
			}
		}
	}
}

func TestServeRejectsInvalidOptions(t *testing.T) {
	for _, c := range []struct {
		args []string
		want string
	}{
		{[]string{"--faults", planFile(t, "explode command=insert")}, "line 1: wire: invalid fault: explode: the kind must be one of [lose-request"},
		{[]string{"--faults", "/no/such/plan"}, "/no/such/plan"},
		{[]string{"--standalone", "--faults", planFile(t, "stepdown after=1s")}, "--standalone has no primary"},
		{[]string{"--faults", planFile(t, "lose-reply command=insert count=-1")}, `field "count=-1": must be a positive number, or all`},
		{[]string{"--faults", planFile(t, "refuse command=find command=insert")}, `field "command=insert": command is given twice`},
		{[]string{"--replica-set", "my set"}, `--replica-set is "my set"; it must be a name of letters, digits, '.', '_' and '-'`},
		{[]string{"--replica-set", ""}, `--replica-set is ""; it must be a name of letters`},
		{[]string{"--standalone", "--replica-set", "rs0"}, "--standalone cannot be combined with --replica-set rs0"},
		{[]string{"--standalone", "--members", "3"}, "--standalone goes with one member"},
		{[]string{"--version", "3.6"}, `--version: MongoDB "3.6" is not modelled; the versions are 4.4 5.0 6.0 7.0 8.0`},
		{[]string{"--members", "8"}, "--members must be from 1 to 7, not 8"},
		{[]string{"--members", "-70000"}, "--members must be from 1 to 7, not -70000"},
		{[]string{"--listen", "127.0.0.1:65534", "--members", "3"}, "--listen has port 65534, with --members 3; the port must be from 0 to 65533"},
		{[]string{"--listen", "127.0.0.1:65536"}, "--listen has port 65536, with --members 1; the port must be from 0 to 65535"},
		{[]string{"--listen", "nowhere"}, `--listen "nowhere" is not HOST:PORT`},
		{[]string{"now"}, `serve takes no arguments; got ["now"]`},
	} {
		exit, _, stderr := simrun(append([]string{"serve"}, c.args...)...)
		if exit != exitUsage || !strings.Contains(stderr, c.want) {
			t.Errorf("%v: exit %d, %s; want %q", c.args, exit, stderr, c.want)
		}
	}
}

// engineIndexes starts an engine and returns its indexes, in the form that createIndexes takes.
func engineIndexes(t *testing.T, client *mongo.Client) (collections []bson.D) {
	t.Helper()
	database := client.Database("app")
	eng, err := engine.Open(t.Context(), engine.Options{Store: mongostore.New(database), ConsumerGroup: "node"})
	if err != nil {
		t.Fatal(err)
	}
	if err := eng.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	names, err := database.ListCollectionNames(t.Context(), bson.D{})
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		indexes := bson.A{}
		for _, index := range specifications(t, client, "app", name) {
			if index[2].Value == "_id_" {
				continue
			}
			indexes = append(indexes, index[1:]) // without v
		}
		if len(indexes) > 0 {
			collections = append(collections, bson.D{{Key: "collection", Value: name}, {Key: "indexes", Value: indexes}})
		}
	}
	if len(collections) != 4 {
		t.Fatalf("the engine made %v; want 4 collections with indexes", names)
	}
	return collections
}

func specifications(t *testing.T, client *mongo.Client, database, collection string) (all []bson.D) {
	t.Helper()
	cursor, err := client.Database(database).Collection(collection).Indexes().List(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if err := cursor.All(t.Context(), &all); err != nil {
		t.Fatal(err)
	}
	return all
}

// indexesByName returns the index specifications by name.
func indexesByName(t *testing.T, client *mongo.Client, database, collection string) map[string]bson.D {
	all := map[string]bson.D{}
	for _, index := range specifications(t, client, database, collection) {
		all[index[2].Value.(string)] = index
	}
	return all
}

// TestDumpIncludesEveryAcknowledgedWrite stops the server while clients write.
func TestDumpIncludesEveryAcknowledgedWrite(t *testing.T) {
	folder := t.TempDir()
	var stored atomic.Int64
	var writers sync.WaitGroup
	test := t
	t.Run("written", func(t *testing.T) {
		uri, _ := startServer(t, "--dump", folder)
		client := connect(test, uri+"&serverSelectionTimeoutMS=100") // until the whole test ends
		begun := make(chan struct{}, 1000)
		for range 4 {
			writers.Go(func() {
				for {
					if _, err := client.Database("shop").Collection("orders").InsertOne(context.Background(), bson.D{}); err != nil {
						return
					}
					stored.Add(1)
					select {
					case begun <- struct{}{}:
					default:
					}
				}
			})
		}
		for range 100 {
			<-begun
		}
	}) // the subtest's cleanup stops the server
	writers.Wait()
	uri, _ := startServer(t, "--load", folder)
	found, err := connect(t, uri).Database("shop").Collection("orders").CountDocuments(t.Context(), bson.D{})
	if err != nil || found < stored.Load() {
		t.Errorf("%d of %d documents are in the dump, %v", found, stored.Load(), err)
	}
}
