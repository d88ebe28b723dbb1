//go:build fencepost_integration

package redisstore_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/claims"
	"github.com/fencepost-sim/fencepost/engine/idempotency/once"
	"github.com/fencepost-sim/fencepost/engine/idempotency/redisport/goredis"
	"github.com/fencepost-sim/fencepost/engine/idempotency/redisstore"
	"github.com/fencepost-sim/fencepost/internal/protocol/redisport"
	"github.com/fencepost-sim/fencepost/internal/testutil/testguard"
	"github.com/fencepost-sim/fencepost/internal/testutil/testserver"
)

// counter is a hook that counts round trips.
type counter struct{ trips atomic.Int64 }

func (c *counter) DialHook(next redis.DialHook) redis.DialHook { return next }

func (c *counter) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, command redis.Cmder) error {
		c.trips.Add(1)
		return next(ctx, command)
	}
}

func (c *counter) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(ctx context.Context, commands []redis.Cmder) error {
		c.trips.Add(1)
		return next(ctx, commands)
	}
}

func TestFirstCallTakesTwoRoundTripsAndOthersOne(t *testing.T) {
	client := testserver.RedisClient(t, testserver.Redis(t))
	trips := &counter{}
	client.AddHook(trips)
	g, err := redisstore.Init(t.Context(), client, "svc", idempotency.Config{DisableSweeper: true})
	if err != nil {
		t.Fatal(err)
	}
	defer g.Shutdown(context.Background())
	_ = client.Ping(t.Context()) // go-redis repeats its handshake before its second command
	cost := func(name string, want int64, call func() error, wanted error) {
		t.Helper()
		before := trips.trips.Load()
		if err := call(); !errors.Is(err, wanted) {
			t.Errorf("%s: got %v", name, err)
		}
		if got := trips.trips.Load() - before; got != want {
			t.Errorf("%s: %d round trips, want %d", name, got, want)
		}
	}
	runs := 0
	call := func(fingerprint claims.Fingerprint, inside func()) func() error {
		return func() error {
			op := idempotency.Op{Key: testguard.Op.Key, Fingerprint: fingerprint}
			_, _, err := once.Do(t.Context(), g, op, once.JSON[int](), func(context.Context) (int, error) {
				inside()
				runs++
				return runs, nil
			})
			return err
		}
	}
	noop := func() {}
	cost("first call, with one that finds it in flight", 2+1, call("c1:a", func() {
		cost("in flight (409)", 1, call("c1:a", noop), idempotency.ErrInFlight)
	}), nil)
	cost("replay", 1, call("c1:a", noop), nil)
	cost("mismatch (422)", 1, call("c1:b", noop), idempotency.ErrBodyMismatch)
	if runs != 1 {
		t.Errorf("%d runs", runs)
	}
}

func TestFlushedScriptsAreResent(t *testing.T) {
	client := testserver.RedisClient(t, testserver.Redis(t))
	g, err := redisstore.Init(t.Context(), client, "svc", idempotency.Config{DisableSweeper: true})
	if err != nil {
		t.Fatal(err)
	}
	defer g.Shutdown(context.Background())
	if err := client.ScriptFlush(t.Context()).Err(); err != nil {
		t.Fatal(err)
	}
	runs := 0
	if outcome, err := testguard.Count(t, g, &runs); err != nil || !outcome.Stored {
		t.Errorf("%+v, %v", outcome, err)
	}
	if err := g.Sweep(t.Context()); err != nil {
		t.Error(err)
	}
}

// A corrupt cursor and a foreign key must not stop the sweep.
func TestSweeperToleratesForeignData(t *testing.T) {
	client := testserver.RedisClient(t, testserver.Redis(t))
	store, err := redisstore.New(client, "svc", patient)
	if err != nil {
		t.Fatal(err)
	}
	expired := claims.ClaimRequest{Token: claims.Token{1}, Lease: time.Millisecond, TTL: time.Hour}
	if _, err := store.Claim(t.Context(), "evt:stale", expired); err != nil {
		t.Fatal(err)
	}
	longer, err := redisstore.New(client, "svc2", patient)
	if err != nil {
		t.Fatal(err)
	}
	_, err = longer.Claim(t.Context(), "evt:stale", expired)
	for _, err := range []error{
		err,
		client.Set(t.Context(), "idem:svc:mine", "a text", 0).Err(),
		client.HSet(t.Context(), "idem:svc", "c", "a|b|c", "n", "1").Err(),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	testserver.WaitServerTime(t, client, 2*time.Millisecond)
	g := testguard.Open(t, idempotency.Config{Store: store, DisableSweeper: true})
	if err := g.Sweep(t.Context()); err != nil {
		t.Error(err)
	}
	if stats := g.Stats().Sweep; stats.Released != 1 || stats.Cycles != 1 {
		t.Errorf("%+v", stats)
	}
	if err := client.Get(t.Context(), "idem:svc:mine").Err(); err != nil {
		t.Errorf("somebody else's key: %v", err)
	}
}

// replyDroppingProxy forwards to a server. When armed, it drops one reply and closes the
// connection.
func replyDroppingProxy(t *testing.T, server string) (address string, armed *atomic.Bool) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	armed = &atomic.Bool{}
	go func() {
		for {
			down, err := listener.Accept()
			if err != nil {
				return
			}
			up, err := net.Dial("tcp", server)
			if err != nil {
				_ = down.Close()
				continue
			}
			go func() {
				_, _ = io.Copy(up, down)
				_ = up.Close()
			}()
			go func() {
				defer down.Close()
				defer up.Close()
				buffer := make([]byte, 64<<10)
				for {
					n, err := up.Read(buffer)
					if err != nil || armed.CompareAndSwap(true, false) {
						return
					}
					if _, err := down.Write(buffer[:n]); err != nil {
						return
					}
				}
			}()
		}
	}()
	return listener.Addr().String(), armed
}

func TestDriverRetryAfterLostReplyKeepsClaim(t *testing.T) {
	address, armed := replyDroppingProxy(t, testserver.Redis(t))
	g, err := redisstore.Init(t.Context(), testserver.RedisClient(t, address), "svc", idempotency.Config{DisableSweeper: true})
	if err != nil {
		t.Fatal(err)
	}
	defer g.Shutdown(context.Background())
	for i := range 20 {
		key := claims.Key(fmt.Sprint("req:lost:", i))
		armed.Store(true)
		_, outcome, err := once.Do(t.Context(), g, idempotency.Op{Key: key}, once.JSON[int](), func(context.Context) (int, error) {
			if armed.Load() {
				t.Error("no reply was lost")
			}
			armed.Store(i%2 == 1) // the reply to COMPLETE, too
			return i, nil
		})
		if err != nil || !outcome.Stored {
			t.Errorf("call %d: %+v, %v", i, outcome, err)
		}
	}
}

func TestStartRejectsRealEvictingServer(t *testing.T) {
	for policy, refused := range map[string]bool{"allkeys-lru": true, "volatile-ttl": true, "noeviction": false} {
		client := testserver.RedisClient(t, testserver.Redis(t, "--maxmemory", "100mb", "--maxmemory-policy", policy))
		store, err := redisstore.New(client, "svc", patient)
		if err != nil {
			t.Fatal(err)
		}
		if err := store.Check(t.Context()); errors.Is(err, redisport.ErrEvicts) != refused {
			t.Errorf("%s: %v", policy, err)
		}
	}
}

func TestUnknownRecordVersionIsAnErrorOnRealRedis(t *testing.T) {
	client := testserver.RedisClient(t, testserver.Redis(t))
	store, err := redisstore.New(client, "svc", patient)
	if err != nil {
		t.Fatal(err)
	}
	if err := client.HSet(t.Context(), "idem:svc:req:1", "v", "2", "s", "?").Err(); err != nil {
		t.Fatal(err)
	}
	var version *idempotency.VersionError
	if _, err := store.Claim(t.Context(), "req:1", claims.ClaimRequest{Lease: time.Minute, TTL: time.Minute}); !errors.As(err, &version) {
		t.Errorf("claim: %v", err)
	}
	if _, err := store.Tombstone(t.Context(), "req:1", time.Hour); !errors.As(err, &version) {
		t.Errorf("tombstone: %v", err)
	}
	if page, err := store.Sweep(t.Context(), "", 100); err != nil || page.Released != 0 ||
		client.Exists(t.Context(), "idem:svc:req:1").Val() != 1 {
		t.Errorf("sweep: %+v, %v", page, err)
	}
}

// timestamps matches Redis times in milliseconds or microseconds.
var timestamps = regexp.MustCompile(`"\d{13,}"`)

// During a deploy, two releases read the same records. A deliberate change needs a new
// redisport.Version.
func TestRecordFormatIsStable(t *testing.T) {
	client := testserver.RedisClient(t, testserver.Redis(t))
	store, err := redisstore.New(client, "svc", patient)
	if err != nil {
		t.Fatal(err)
	}
	ctx, claim := t.Context(), claims.Claim{Key: "req:1", Token: claims.Token{0xAB}}
	request := claims.ClaimRequest{Token: claim.Token, Lease: time.Minute, TTL: time.Hour, Fingerprint: "c1:a", Remember: true}
	result := claims.Result{Kind: claims.Success, Payload: []byte("\x00\xff")}
	for _, c := range []struct {
		key, want string
		step      func() error
	}{
		{"idem:svc:req:1", `"a":"1" "d":"60000" "f":"c1:a" "n":now "p":"0" "s":"P" "t":"TOKEN" "u":now "v":"1"`, func() error {
			_, err := store.Claim(ctx, claim.Key, request)
			return err
		}},
		{"idem:svc:req:1", `"a":"1" "n":now "s":"F" "v":"1"`, func() error { return store.Release(ctx, claim) }},
		{"idem:svc:req:1", `"a":"1" "d":"60000" "f":"c1:b" "k":"1" "n":now "p":"0" ` +
			`"r":"\x00\xff" "s":"C" "t":"TOKEN" "u":"0" "v":"1"`, func() error {
			_, err := store.Claim(ctx, claim.Key, request)
			return errors.Join(err, store.Complete(ctx, claim, "c1:b", result, time.Hour))
		}},
		{"idem:svc:req:1", `"a":"1" "n":now "s":"X" "v":"1"`, func() error {
			_, err := store.Tombstone(ctx, claim.Key, time.Hour)
			return err
		}},
		{"idem:svc", `"c":"" "d":"60000" "n":now "t":"TOKEN" "u":now`, func() error {
			_, err := store.SweepTurn(ctx, claims.SweepRequest{Token: claim.Token, Lease: time.Minute})
			return err
		}},
	} {
		if err := c.step(); err != nil {
			t.Error(err)
		}
		record := timestamps.ReplaceAllString(fmt.Sprintf("%q", client.HGetAll(ctx, c.key).Val()), "now")
		if want := "map[" + strings.ReplaceAll(c.want, "TOKEN", claim.Token.String()) + "]"; record != want {
			t.Errorf("%s is %s, want %s", c.key, record, want)
		}
	}
}

func TestUnreplicatedClaimFails(t *testing.T) {
	t.Parallel()
	master := testserver.Redis(t, "--repl-diskless-sync-delay", "0")
	client := testserver.RedisClient(t, master)
	alone, err := redisstore.New(client, "svc", goredis.Options{Replicas: 1, CallTimeout: 8 * time.Second}) // waits 2 s
	if err != nil {
		t.Fatal(err)
	}
	request := claims.ClaimRequest{Token: claims.Token{1}, Lease: time.Minute, TTL: time.Minute}
	if _, err := alone.Claim(t.Context(), "req:1", request); !errors.Is(err, redisport.ErrNotReplicated) {
		t.Errorf("without a replica: %v", err)
	}
	host, port, _ := net.SplitHostPort(master)
	replica := testserver.RedisClient(t, testserver.Redis(t, "--replicaof", host+" "+port))
	if replicas, err := client.Wait(t.Context(), 1, 20*time.Second).Result(); err != nil || replicas != 1 {
		t.Fatalf("the replica does not come up: %d, %v", replicas, err)
	}
	confirmed, err := redisstore.New(client, "svc", goredis.Options{Replicas: 1, CallTimeout: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	if found, err := confirmed.Claim(t.Context(), "req:2", request); err != nil || found.State != claims.Claimed {
		t.Errorf("with a replica: %+v, %v", found, err)
	}
	if replica.Exists(t.Context(), "idem:svc:req:2").Val() != 1 {
		t.Error("the replica does not have the claim that it has confirmed")
	}
}

func TestClusterSweepCoversEveryMaster(t *testing.T) {
	t.Parallel()
	addresses := cluster(t, 3)
	client := redis.NewClusterClient(&redis.ClusterOptions{Addrs: addresses, ContextTimeoutEnabled: true})
	defer client.Close()
	store, err := redisstore.New(client, "svc", patient)
	if err != nil {
		t.Fatal(err)
	}
	g := testguard.Open(t, idempotency.Config{
		Store: store, DisableSweeper: true, Sweeper: idempotency.SweeperConfig{BatchSize: 10, MaxBatchesPerPass: 5},
	})
	const stale = 200
	for i := range stale {
		_, err := store.Claim(t.Context(), claims.Key(fmt.Sprint("req:", i)), claims.ClaimRequest{
			Token: claims.Token{1}, Lease: time.Millisecond, TTL: time.Hour,
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, address := range addresses {
		testserver.WaitServerTime(t, testserver.RedisClient(t, address), 5*time.Millisecond)
	}
	for pass := 0; g.Stats().Sweep.Cycles == 0 && pass < 100; pass++ {
		if err := g.Sweep(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	if s := g.Stats().Sweep; s.Released != stale || s.Truncated == 0 {
		t.Errorf("got %+v", s)
	}
}

// cluster starts a cluster of masters with evenly divided slots.
func cluster(t *testing.T, masters int) (addresses []string) {
	t.Helper()
	const slots = 16384
	for i := range masters {
		addresses = append(addresses, testserver.Redis(t, "--cluster-enabled", "yes"))
		client := testserver.RedisClient(t, addresses[i])
		if err := client.ClusterAddSlotsRange(t.Context(), i*slots/masters, (i+1)*slots/masters-1).Err(); err != nil {
			t.Fatal(err)
		}
		if i > 0 {
			host, port, _ := net.SplitHostPort(addresses[0])
			if err := client.ClusterMeet(t.Context(), host, port).Err(); err != nil {
				t.Fatal(err)
			}
		}
	}
	deadline := time.Now().Add(30 * time.Second)
	for _, address := range addresses {
		client := testserver.RedisClient(t, address)
		for !strings.Contains(client.ClusterInfo(t.Context()).Val(), "cluster_state:ok") ||
			!strings.Contains(client.ClusterInfo(t.Context()).Val(), fmt.Sprint("cluster_known_nodes:", masters)) {
			if time.Now().After(deadline) {
				t.Fatal("the cluster does not form")
			}
		}
	}
	return addresses
}

func TestInvalidClientOrOptionsAreRejected(t *testing.T) {
	client := redis.NewClient(&redis.Options{ContextTimeoutEnabled: true})
	defer client.Close()
	if _, err := redisstore.New(client, "svc", goredis.Options{Replicas: -1}); !errors.Is(err, idempotency.ErrConfiguration) {
		t.Errorf("wrong options: %v", err)
	}
	for _, store := range []claims.Store{&redisstore.Store{}, nil} {
		g, err := redisstore.Init(t.Context(), nil, "svc", idempotency.Config{Store: store})
		var wrong *idempotency.ConfigurationError
		if g != nil || !errors.As(err, &wrong) || (wrong.Field == "client") != (store == nil) {
			t.Errorf("a second store %v, and no client: %v", store != nil, err)
		}
	}
}

// The server keeps the connection open but does not reply.
func TestHungServerTimesOut(t *testing.T) {
	address := testserver.Redis(t)
	client := testserver.RedisClient(t, address)
	store, err := redisstore.New(client, "svc", goredis.Options{CallTimeout: 100 * time.Millisecond})
	if err != nil {
		t.Fatal(err)
	}
	loader, err := redisstore.New(client, "svc", patient)
	if err != nil {
		t.Fatal(err)
	}
	if err := loader.Check(t.Context()); err != nil { // loads the scripts
		t.Fatal(err)
	}
	if err := client.Do(t.Context(), "CLIENT", "PAUSE", "20000", "ALL").Err(); err != nil {
		t.Fatal(err)
	}
	start := time.Now()
	_, err = store.Claim(t.Context(), "req:1", claims.ClaimRequest{Token: claims.Token{1}, Lease: time.Minute, TTL: time.Minute})
	if took := time.Since(start); !errors.Is(err, context.DeadlineExceeded) || took > 10*time.Second {
		t.Errorf("got %v after %v", err, took)
	}
}

func TestStoreLinksNoPostgresOrWebServer(t *testing.T) {
	out, err := exec.Command("go", "list", "-deps", ".").Output()
	if err != nil {
		t.Fatal(err)
	}
	for _, imported := range strings.Fields(string(out)) {
		if strings.HasPrefix(imported, "github.com/jackc") || imported == "google.golang.org/grpc" ||
			strings.HasPrefix(imported, "github.com/go-chi") {
			t.Errorf("redisstore imports %s", imported)
		}
	}
}

// The ACL is read from docs/engine/idempotency.md.
func TestDocumentedACLIsSufficientAndMinimal(t *testing.T) {
	address := testserver.Redis(t)
	admin := redis.NewClient(&redis.Options{Addr: address, DB: 1})
	defer admin.Close()
	page, err := os.ReadFile("../../../docs/engine/idempotency.md")
	if err != nil {
		t.Fatal(err)
	}
	line := regexp.MustCompile(`(?m)^ACL SETUSER billing (.*)$`).FindSubmatch(page)
	if line == nil {
		t.Fatal("the page has no line that begins with ACL SETUSER billing")
	}
	try := func(rights []string) error {
		arguments := []any{"ACL", "SETUSER", "billing", "reset"}
		for _, right := range rights {
			arguments = append(arguments, right)
		}
		if err := errors.Join(admin.Do(t.Context(), arguments...).Err(), admin.FlushAll(t.Context()).Err()); err != nil {
			t.Fatal(err)
		}
		client := redis.NewClient(&redis.Options{Addr: address, Username: "billing", Password: "secret",
			DB: 1, ClientName: "billing-1", ContextTimeoutEnabled: true})
		defer client.Close()
		g, err := redisstore.Init(t.Context(), client, "billing", idempotency.Config{DisableSweeper: true, OnError: func(error) {}})
		if err != nil {
			return err
		}
		defer func() { _ = g.Shutdown(context.Background()) }()
		if err := admin.ScriptFlush(t.Context()).Err(); err != nil { // as a restart does
			t.Fatal(err)
		}
		runs := 0
		if outcome, err := testguard.Count(t, g, &runs); err != nil || !outcome.Stored {
			return errors.Join(err, outcome.StoreError)
		}
		if err := admin.Set(t.Context(), "idem:billing:mine", "somebody else's", 0).Err(); err != nil {
			t.Fatal(err)
		}
		store := g.Config().Store
		for token := range byte(2) { // the second is rejected
			if _, err := store.SweepTurn(t.Context(), claims.SweepRequest{
				Token: claims.Token{token + 1}, Lease: time.Millisecond,
			}); err != nil {
				return err
			}
		}
		testserver.WaitServerTime(t, admin, 2*time.Millisecond)
		if x, _, err := g.Begin(t.Context(), idempotency.Op{Key: claims.Key(strings.Join(rights, ""))}); err != nil {
			return err
		} else if err := errors.Join(g.Config().Store.Extend(t.Context(), x.Claim(), time.Second), x.Release(t.Context())); err != nil {
			return err
		}
		if err := g.Sweep(t.Context()); err != nil || g.Stats().Sweep.Cycles == 0 {
			return fmt.Errorf("%+v, %w", g.Stats().Sweep, err)
		}
		return nil
	}
	rights := strings.Fields(string(line[1]))
	if err := try(rights); err != nil {
		t.Errorf("%v: %v", rights, err)
	}
	for i, right := range rights {
		if strings.HasPrefix(right, "+") && try(slices.Delete(slices.Clone(rights), i, i+1)) == nil {
			t.Errorf("%s is not needed", right)
		}
	}
}
