package goredis_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/redisport/goredis"
	"github.com/fencepost-sim/fencepost/internal/protocol/redisport"
)

// server is a hook that replies to commands without a network, and logs one line per round trip.
type server struct {
	respond func(command string) any
	trips   []string
}

// page is a SCAN reply.
type page struct {
	keys []string
	next uint64
}

func (s *server) DialHook(redis.DialHook) redis.DialHook {
	return func(context.Context, string, string) (net.Conn, error) { return nil, errors.New("there is no network") }
}

func (s *server) ProcessHook(redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, command redis.Cmder) error { return s.trip(ctx, command) }
}

func (s *server) ProcessPipelineHook(redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(ctx context.Context, commands []redis.Cmder) error { return s.trip(ctx, commands...) }
}

func (s *server) trip(ctx context.Context, commands ...redis.Cmder) (first error) {
	var texts []string
	for _, command := range commands {
		text := strings.TrimSpace(fmt.Sprintln(command.Args()...))
		for _, script := range redisport.Scripts {
			text = strings.ReplaceAll(text, redis.NewScript(script.Source).Hash(), "HASH")
			text = strings.ReplaceAll(text, script.Source, "SOURCE")
		}
		texts = append(texts, text)
		switch respond := s.respond(text).(type) {
		case error:
			command.SetErr(respond)
			if first == nil {
				first = respond
			}
		case page:
			command.(*redis.ScanCmd).SetVal(respond.keys, respond.next)
		case string:
			command.(*redis.StringCmd).SetVal(respond)
		default:
			command.(*redis.Cmd).SetVal(respond)
		}
	}
	deadline, _ := ctx.Deadline()
	s.trips = append(s.trips, fmt.Sprintf("%s, within %v", strings.Join(texts, "; "), time.Until(deadline)))
	return first
}

func adapter(t *testing.T, options goredis.Options, respond func(command string) any) (*goredis.Adapter, *server) {
	t.Helper()
	s := &server{respond: respond}
	client := redis.NewClient(&redis.Options{Addr: "127.0.0.1:1", ContextTimeoutEnabled: true})
	t.Cleanup(func() { _ = client.Close() })
	client.AddHook(s)
	a, err := goredis.New(client, options)
	if err != nil {
		t.Fatal(err)
	}
	return a, s
}

func (s *server) expect(t *testing.T, name string, trips ...string) {
	t.Helper()
	if !slices.Equal(s.trips, trips) {
		t.Errorf("%s: sent %q, want %q", name, s.trips, trips)
	}
}

var errRefused = errors.New("refused")

// redisError is an error reply from the server.
type redisError string

func (c redisError) Error() string { return string(c) }
func (redisError) RedisError()     {}

func TestWriteNeedsConfiguredReplicas(t *testing.T) {
	for _, c := range []struct {
		required  int
		confirmed any
		enough    bool
	}{{1, int64(0), false}, {1, int64(1), true}, {2, int64(1), false}, {2, int64(2), true}, {2, int64(3), true}, {2, []any{}, false}} {
		synctest.Test(t, func(t *testing.T) {
			a, s := adapter(t, goredis.Options{Replicas: c.required}, func(command string) any {
				if strings.HasPrefix(command, "WAIT") {
					return c.confirmed
				}
				return []any{"held"}
			})
			replies, err := a.Run(t.Context(), redisport.Call{Script: redisport.Release, Key: "k", Args: []string{"token"}})
			if (err == nil) != c.enough || errors.Is(err, redisport.ErrNotReplicated) == c.enough || (len(replies) == 1) != c.enough {
				t.Errorf("%v replicas: %q, %v", c.confirmed, replies, err)
			}
			s.expect(t, "one call", fmt.Sprintf("evalsha HASH 1 k token; WAIT %d 500, within 2s", c.required))
		})
	}
}

// A restart clears the server's script cache.
func TestScriptsAreResentOnceOnNoScript(t *testing.T) {
	sweep := func(key string) redisport.Call { return redisport.Call{Script: redisport.Sweep, Key: key} }
	for _, c := range []struct {
		name  string
		calls []redisport.Call
		known bool // EVAL succeeds
		trips []string
	}{
		{"one call", []redisport.Call{sweep("a")}, true, []string{"evalsha HASH 1 a, within 3s", "eval SOURCE 1 a, within 3s"}},
		{
			"two calls", []redisport.Call{sweep("a"), sweep("b")}, true,
			[]string{"evalsha HASH 1 a; evalsha HASH 1 b, within 3s", "eval SOURCE 1 a; eval SOURCE 1 b, within 3s"},
		},
		{"in vain", []redisport.Call{sweep("a")}, false, []string{"evalsha HASH 1 a, within 3s", "eval SOURCE 1 a, within 3s"}},
	} {
		synctest.Test(t, func(t *testing.T) {
			a, s := adapter(t, goredis.Options{CallTimeout: 3 * time.Second}, func(command string) any {
				if strings.HasPrefix(command, "evalsha") {
					return redisError("NOSCRIPT No matching script")
				} else if !c.known {
					return errRefused
				}
				return []any{"kept", command[len(command)-1:]}
			})
			replies, err := a.Run(t.Context(), c.calls...)
			if errors.Is(err, errRefused) == c.known || c.known && err != nil {
				t.Errorf("%s: %v", c.name, err)
			}
			for i, reply := range replies {
				if !slices.Equal(reply, redisport.Reply{"kept", c.calls[i].Key}) {
					t.Errorf("%s: reply %d is %q", c.name, i, reply)
				}
			}
			s.expect(t, c.name, c.trips...)
		})
	}
}

func TestEvictingServerIsRejected(t *testing.T) {
	for _, c := range []struct {
		limit, policy string
		evicts        bool
	}{{"0", "allkeys-lru", false}, {"100", "noeviction", false}, {"100", "allkeys-lru", true}, {"100", "volatile-ttl", true}} {
		a, s := adapter(t, goredis.Options{}, func(command string) any {
			if strings.HasPrefix(command, "script") {
				return "hash"
			}
			return "# Memory\r\nused_memory:1\r\nmaxmemory:" + c.limit + "\r\nmaxmemory_human:7\r\nmaxmemory_policy:" + c.policy + "\r\n"
		})
		if err := a.Check(t.Context()); errors.Is(err, redisport.ErrEvicts) != c.evicts || !c.evicts && err != nil {
			t.Errorf("%+v: %v", c, err)
		}
		if len(s.trips) != 1 || strings.Count(s.trips[0], "script load ") != len(redisport.Scripts) {
			t.Errorf("sent %q; want each script, and a question, in one round trip", s.trips)
		}
	}
	for _, fails := range []string{"script", "info"} {
		a, _ := adapter(t, goredis.Options{}, func(command string) any {
			if strings.HasPrefix(command, fails) {
				return errRefused
			}
			return ""
		})
		if err := a.Check(t.Context()); !errors.Is(err, errRefused) {
			t.Errorf("%s is refused: %v", fails, err)
		}
	}
}

func TestUnreachableClusterReplicaDoesNotFailCheck(t *testing.T) {
	servers := map[string]*server{
		"master:1":  {respond: func(string) any { return "maxmemory:0\r\n" }},
		"replica:1": {respond: func(string) any { return errRefused }},
	}
	client := redis.NewClusterClient(&redis.ClusterOptions{
		ContextTimeoutEnabled: true,
		ClusterSlots: func(context.Context) ([]redis.ClusterSlot, error) {
			return []redis.ClusterSlot{{End: 16383, Nodes: []redis.ClusterNode{{Addr: "master:1"}, {Addr: "replica:1"}}}}, nil
		},
		NewClient: func(options *redis.Options) *redis.Client {
			node := redis.NewClient(options)
			node.AddHook(servers[options.Addr])
			return node
		},
	})
	defer client.Close()
	a, err := goredis.New(client, goredis.Options{})
	if err != nil {
		t.Fatal(err)
	}
	if err := a.Check(t.Context()); err != nil || len(servers["master:1"].trips) != 1 {
		t.Errorf("%v; the master got %q", err, servers["master:1"].trips)
	}
}

// Each case resumes from a cursor that an earlier step could have returned.
func TestScanRestartsWhenServerChanges(t *testing.T) {
	for _, c := range []struct {
		name, cursor string
		runIDs       []string // the server's run_id in each round trip
		at           []string // the SCAN cursors that must be sent
		next         string
	}{
		{"the first step", "", []string{"a"}, []string{"0"}, "|a|7"},
		{"the same server", "|a|15", []string{"a"}, []string{"15"}, "|a|7"},
		{"another server", "|a|5", []string{"b", "b"}, []string{"5", "0"}, "|b|7"},
		{"another one each time", "|a|5", []string{"b", "c"}, []string{"5", "0"}, "|c|7"},
		{"the last step", "|a|9", []string{"a"}, []string{"9"}, ""},
		{"no cursor", "a|b|c", []string{"a"}, []string{"0"}, "|a|7"},
		{"no cursor either", "5", []string{"a"}, []string{"0"}, "|a|7"},
		{"a master that has left", "other|a|5", nil, nil, ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			trip := 0
			a, s := adapter(t, goredis.Options{}, func(command string) any {
				if command == "info server" {
					trip++
					return "# Server\r\nrun_id:" + c.runIDs[trip-1] + "\r\n"
				} else if strings.HasPrefix(command, "scan 9 ") {
					return page{[]string{"svc:1"}, 0}
				}
				return page{[]string{"svc:1"}, 7}
			})
			found, err := a.Scan(t.Context(), redisport.Scan{Cursor: c.cursor, Prefix: "svc:", Count: 10})
			if err != nil || found.Next != c.next || len(found.Keys) != min(1, len(c.runIDs)) {
				t.Errorf("%s: %+v, %v", c.name, found, err)
			}
			var trips []string
			for _, at := range c.at {
				trips = append(trips, "info server; scan "+at+" match svc:* count 10, within 2s")
			}
			s.expect(t, c.name, trips...)
		})
	}
	a, _ := adapter(t, goredis.Options{}, func(string) any { return errRefused })
	if found, err := a.Scan(t.Context(), redisport.Scan{}); !errors.Is(err, errRefused) {
		t.Errorf("a server that refuses: %+v, %v", found, err)
	}
}

func TestOptionsAreBounded(t *testing.T) {
	client := redis.NewClient(&redis.Options{ContextTimeoutEnabled: true})
	defer client.Close()
	for _, c := range []struct {
		options goredis.Options
		allowed bool
	}{
		{goredis.Options{CallTimeout: time.Millisecond}, true}, {goredis.Options{CallTimeout: time.Millisecond - 1}, false},
		{goredis.Options{CallTimeout: time.Minute, Replicas: 16}, true}, {goredis.Options{CallTimeout: time.Minute + 1}, false},
		{goredis.Options{Replicas: 17}, false}, {goredis.Options{Replicas: -1}, false},
	} {
		if _, err := goredis.New(client, c.options); errors.Is(err, idempotency.ErrConfiguration) == c.allowed {
			t.Errorf("%+v: %v", c.options, err)
		}
	}
}

func TestUnsupportedClientsAreRejected(t *testing.T) {
	for name, c := range map[string]struct {
		client  redis.UniversalClient
		options goredis.Options
	}{
		"no deadlines": {redis.NewClient(&redis.Options{Addr: "127.0.0.1:1"}), goredis.Options{}},
		"a ring": {
			redis.NewRing(&redis.RingOptions{Addrs: map[string]string{"a": "127.0.0.1:1"}, ContextTimeoutEnabled: true}),
			goredis.Options{},
		},
		"a cluster, no deadlines": {redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{"127.0.0.1:1"}}), goredis.Options{}},
		"a cluster, replicas": {
			redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{"127.0.0.1:1"}, ContextTimeoutEnabled: true}),
			goredis.Options{Replicas: 1},
		},
	} {
		if _, err := goredis.New(c.client, c.options); !errors.Is(err, idempotency.ErrConfiguration) {
			t.Errorf("%s: %v", name, err)
		}
		_ = c.client.Close()
	}
	for _, client := range []redis.UniversalClient{nil, (*redis.Client)(nil), (*redis.ClusterClient)(nil)} {
		if _, err := goredis.New(client, goredis.Options{}); !errors.Is(err, idempotency.ErrConfiguration) {
			t.Errorf("no client: %v", err)
		}
	}
}

func TestOnlyKnownKindsOfClientAreAccepted(t *testing.T) {
	single := redis.NewClient(&redis.Options{Addr: "127.0.0.1:1", ContextTimeoutEnabled: true})
	defer single.Close()
	careless := redis.NewClient(&redis.Options{Addr: "127.0.0.1:1"})
	defer careless.Close()
	cluster := redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{"127.0.0.1:1"}, ContextTimeoutEnabled: true})
	defer cluster.Close()
	for name, c := range map[string]struct {
		client   redis.UniversalClient
		accepted bool
	}{
		"an embedded client":               {struct{ *redis.Client }{single}, true},
		"an embedded cluster":              {struct{ *redis.ClusterClient }{cluster}, true},
		"an embedded client, no deadlines": {struct{ *redis.Client }{careless}, false},
		"a client behind an interface":     {struct{ redis.UniversalClient }{single}, false},
		"an AutoPipeliner":                 {&redis.AutoPipeliner{}, false},
		"a MultiDBClient":                  {&redis.MultiDBClient{}, false},
	} {
		_, err := goredis.New(c.client, goredis.Options{})
		if (err == nil) != c.accepted || errors.Is(err, idempotency.ErrConfiguration) == c.accepted {
			t.Errorf("%s: got %v, want accepted: %v", name, err, c.accepted)
		}
	}
}
