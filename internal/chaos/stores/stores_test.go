//go:build fencepost_integration

package stores

import (
	"context"
	"io"
	"maps"
	"net"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/fencepost-sim/fencepost/internal/backend/redis/resp"
	"github.com/fencepost-sim/fencepost/internal/chaos/clock"
	"github.com/fencepost-sim/fencepost/internal/chaos/history"
)

// relayed is a server with a relay that notes what each request has touched.
type relayed struct {
	Server
	address string
	// waits gets a value for each blocking read that finds nothing.
	waits chan struct{}

	mu    sync.Mutex
	steps []string
}

var digests = regexp.MustCompile(`~\w{8}`)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func open(t *testing.T, newKind func() (Kind, error)) (Kind, *relayed) {
	t.Helper()
	kind, err := newKind()
	if err != nil && os.Getenv("CI") != "true" {
		t.Skip(err)
	}
	must(0, err)
	t.Cleanup(func() { must(0, kind.Close()) })
	return kind, start(t, kind)
}

func start(t *testing.T, kind Kind) *relayed {
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	r := &relayed{Server: must(kind.Start(t.Context(), &clock.Clock{}, false)), address: listener.Addr().String(), waits: make(chan struct{}, 100)}
	t.Cleanup(func() {
		must(0, listener.Close())
		must(0, r.Close())
	})
	go func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			go func() { _ = r.Relay(client, r.handle) }()
		}
	}()
	return r
}

func (r *relayed) handle(request *Request) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if strings.HasSuffix(request.Signature, digest("refused")) {
		request.Refuse()
		return true
	}
	request.Send(func(wait func()) { wait() })
	for _, touch := range must(r.Touched(context.Background())) {
		r.steps = append(r.steps, digests.ReplaceAllString(request.Signature, "~")+" > "+touch.Source)
	}
	if request.Waits {
		r.waits <- struct{}{}
	}
	return true
}

func (r *relayed) wantSteps(t *testing.T, want ...string) {
	t.Helper()
	r.mu.Lock()
	defer r.mu.Unlock()
	if want != nil && !slices.Equal(r.steps, want) {
		t.Errorf("want the steps %q, got %q", want, r.steps)
	}
	r.steps = nil
}

func (r *relayed) listAll(t *testing.T) map[history.RecordID]history.Record {
	all := map[history.RecordID]history.Record{}
	for _, source := range must(r.Sources(t.Context())) {
		for _, record := range must(r.List(t.Context(), source, nil, nil)) {
			all[record.RecordID] = record
		}
	}
	return all
}

// wantRestored undoes what has changed since an earlier listing.
func (r *relayed) wantRestored(t *testing.T, before map[history.RecordID]history.Record) {
	t.Helper()
	isSame := func(a, b history.Record) bool { return string(a.Stored) == string(b.Stored) }
	now := r.listAll(t)
	for id, record := range now {
		if _, existed := before[id]; !existed {
			must(0, r.Restore(t.Context(), id.Source, []history.Record{record}, nil))
		}
	}
	for id, record := range before {
		if !isSame(now[id], record) {
			must(0, r.Restore(t.Context(), id.Source, nil, []history.Record{record}))
		}
	}
	if restored := r.listAll(t); maps.EqualFunc(now, before, isSame) || !maps.EqualFunc(restored, before, isSame) {
		t.Errorf("want %q after a change, got %q", slices.Collect(maps.Keys(before)), slices.Collect(maps.Keys(restored)))
	}
}

// redisClient returns a function that sends commands in a pipeline, and returns the last reply.
func (r *relayed) redisClient(t *testing.T) func(commands ...string) string {
	conn := must(net.Dial("tcp", r.address))
	t.Cleanup(func() { _ = conn.Close() })
	replies := make(chan resp.Value, 100)
	go eachMessage(conn, func(data []byte) int { _, n := resp.Cut(data); return n }, func(message []byte) {
		reply, _ := resp.Cut(message)
		replies <- reply
	})
	return func(commands ...string) (last string) {
		must(conn.Write([]byte(strings.Join(commands, "\r\n") + "\r\n")))
		for range commands {
			last = strings.Join((<-replies).Strings(), " ")
		}
		return last
	}
}

func TestABlockingReadOfRedisIsAStepOfItsOwnClient(t *testing.T) {
	_, r := open(t, Redis)
	publisher, worker := r.redisClient(t), r.redisClient(t)
	if got := worker("BRPOP jobs 0.01"); got != "" {
		t.Errorf("want a timeout, got %q", got)
	}
	<-r.waits
	taken := make(chan string)
	go func() { taken <- worker("BRPOP jobs 0") }()
	<-r.waits
	publisher("MULTI", "HSET job:7 status open", "LPUSH jobs 7", "EXEC")
	if got := <-taken; got != "jobs 7" {
		t.Errorf("want the job, got %q", got)
	}
	const transaction = "MULTI; HSET job:* ~; LPUSH jobs"
	r.wantSteps(t, transaction+" > redis:job:*", transaction+" > redis:jobs", "BRPOP jobs > redis:jobs")
	if got := worker("MULTI", "SET word refused", "EXEC") + worker("EXISTS word"); got != "EXECABORT injected refusal0" {
		t.Errorf("want a refusal without effect, got %q", got)
	}
}

func TestRedisSavesAndRestoresEachTypeOfKey(t *testing.T) {
	kind, first := open(t, Redis)
	first.redisClient(t)("RPUSH list a a", "SADD set a", "ZADD sorted 1 a", "HSET hash a 1", "SET text a EX 1000", "XADD stream 1 a 1",
		"XGROUP CREATE stream all 0", "SELECT 2", "SET text b")
	must(0, first.Save(t.Context()))
	r := start(t, kind)
	before := r.listAll(t)
	if len(before) != 8 {
		t.Errorf("want eight records, got %q", slices.Collect(maps.Keys(before)))
	}
	r.redisClient(t)("LPOP list", "RPUSH list b", "SPOP set", "ZADD sorted 2 a", "HSET hash b 2", "SET text c", "XADD stream 2 a 2",
		"XREADGROUP GROUP all me STREAMS stream >", "SELECT 2", "DEL text")
	r.wantRestored(t, before)
}

func TestTheTakeoverOfAStreamsEntryIsAChange(t *testing.T) {
	_, r := open(t, Redis)
	send := r.redisClient(t)
	send("XADD stream 1 a 1", "XGROUP CREATE stream all 0", "XREADGROUP GROUP all first STREAMS stream >")
	before := r.listAll(t)
	send("XAUTOCLAIM stream all second 0 0")
	r.wantRestored(t, before)
}

func TestANewRedisKnowsTheScriptsOfTheOthers(t *testing.T) {
	kind, first := open(t, Redis)
	const script = "return{KEYS[1]}"
	first.redisClient(t)("EVAL " + script + " 1 a")
	if got := start(t, kind).redisClient(t)("EVALSHA " + checksumOf(script) + " 1 b"); got != "b" {
		t.Errorf("got %q", got)
	}
}

func TestRedisAnswersBeforeItHangsUp(t *testing.T) {
	_, r := open(t, Redis)
	conn := must(net.Dial("tcp", r.address))
	defer conn.Close()
	must(conn.Write([]byte("SET a 1\r\nQUIT\r\n")))
	if got := string(must(io.ReadAll(conn))); got != "+OK\r\n+OK\r\n" {
		t.Errorf("got %q", got)
	}
}

func TestAStepOfPostgresIsACommit(t *testing.T) {
	kind, first := open(t, Postgres)
	ctx := t.Context()
	setup := must(pgx.Connect(ctx, first.URL(first.address)))
	must(setup.Exec(ctx, `create table orders (id int generated always as identity primary key, status text, size int generated always as (length(status)) stored);
		create unlogged table ledger (cents int); insert into orders (status) values ('open'); insert into ledger values (1), (1)`))
	must(0, setup.Close(ctx))
	must(0, first.Save(ctx))

	r := start(t, kind)
	before := r.listAll(t)
	conn := must(pgx.Connect(ctx, r.URL(r.address)))
	defer conn.Close(ctx)
	must(conn.Exec(ctx, "select 1"))
	r.wantSteps(t)
	for _, end := range []string{"rollback", "commit"} {
		must(conn.Exec(ctx, "begin"))
		must(conn.Exec(ctx, "update orders set status = $1 where id = 1", "paid"))
		must(conn.Exec(ctx, end))
	}
	r.wantSteps(t, "begin ~; update ~ ~; commit ~ > public.orders")
	if _, err := conn.Exec(ctx, "insert into orders (status) values ($1)", "refused"); err == nil || !strings.Contains(err.Error(), "injected refusal") {
		t.Errorf("want a refusal, got %v", err)
	}
	must(conn.CopyFrom(ctx, pgx.Identifier{"ledger"}, []string{"cents"}, pgx.CopyFromRows([][]any{{1}, {2}})))
	must(conn.Exec(ctx, "insert into orders (status) values ('new')"))
	r.wantRestored(t, before)
	var id int
	must(0, conn.QueryRow(ctx, "insert into orders (status) values ('new') returning id").Scan(&id))
	if id != 2 {
		t.Errorf("want the sequence to be set back to 2, got %d", id)
	}
}
