//go:build fencepost_integration

package stores

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simredis"
)

// realScripts use what the embedded server lacks. Each runs 20 times, on servers used before.
var realScripts = []script[*redis.Client]{
	{"settings, users and keys are reset", "", all(commands("?config get maxmemory", "?acl users", "?dbsize",
		"config set maxmemory 1gb", "acl setuser other", "set k v")),
		"00s a: map[maxmemory:0]; 00s a: [default]; 00s a: 0"},
	{"keyspace notifications", "", all(func(a *rd) {
		a.record(must(a.client.Subscribe(a, "__keyevent@0__:expired").ReceiveMessage(a)).Payload)
	}, commands("config set notify-keyspace-events Ex", "1s", "set lease v ex 7")), "08s a: lease"},
	{"WAIT", "", all(commands("set k v", "?wait 1 2000")), "02s a: 0"},
	{"a client is killed", "", all(func(a *rd) {
		a.record(a.client.Subscribe(a, "news").ReceiveMessage(a))
	}, commands("3s", "client kill type pubsub")), "03s a: <nil> EOF"},
	{"large values", "", all(func(a *rd) {
		must(a.client.Set(a, "k", strings.Repeat("x", 2<<20), 0).Result())
		a.record(len(a.client.Get(a, "k").Val()))
	}), "00s a: 2097152"},
	{"a flush in the background", "", all(commands("set k v", "flushall async", "set k v", "flushall", "?dbsize")), "00s a: 0"},
}

func TestRealRedis(t *testing.T) {
	server := twins.Redis(t, simredis.Options{})
	for _, s := range slices.Concat(redisScripts, realScripts) {
		t.Run(s.name, func(t *testing.T) {
			s.run(t, func(w *simtest.World) connect {
				address := server.In(w).Addr()
				return func(context.Context) *redis.Client { return redis.NewClient(&redis.Options{Addr: address}) }
			})
		})
	}
	for _, command := range all("replicaof other.invalid 6379", "config set maxmemory 0 port 1", "client pause 10") {
		contains(t, setupError(t, "", func(w *simtest.World) {
			address := server.In(w).Addr()
			w.Go("a", func(ctx context.Context, _ *simtest.Process) error {
				commands(command)(&rd{ctx, redis.NewClient(&redis.Options{Addr: address}), func(...any) {}})
				return nil
			})
		}), "cannot be simulated on the real Redis")
	}
}

// A printed plan is replayed on another server.
func TestRealRedisFollowsTheSeed(t *testing.T) {
	sample := func(server *simredis.Server, seed uint64) (values []string) {
		must(simtest.Explore(simtest.Options{Plan: "\n", Seed: seed}, func(w *simtest.World) {
			r := server.In(w)
			w.Go("a", func(context.Context, *simtest.Process) error { return nil })
			r.Do("SADD", append(all("s"), strings.Split("abcdefghijklmnopqrstuvwxyz", "")...)...)
			r.Do("MSET", strings.Split("a1b1c1d1e1f1", "")...)
			values = slices.Concat(r.Do("KEYS", "*"), r.Do("SPOP", "s", "9"), r.Do("RANDOMKEY"), r.Do("CLIENT", "ID"))
		}))
		return values
	}
	one, other := twins.Redis(t, simredis.Options{}), twins.Redis(t, simredis.Options{})
	if a, b, c := sample(one, 1), sample(one, 2), sample(other, 2); slices.Equal(a, b) || !slices.Equal(b, c) {
		t.Errorf("want the last two to be equal:\n%v\n%v\n%v", a, b, c)
	}
}

// anyRedis is what simredis.Redis and simredis.Instance share.
type anyRedis interface {
	Addr() string
	Do(string, ...string) []string
}

func onBothServers(t *testing.T, options simredis.Options, test func(*testing.T, func(*simtest.World) anyRedis)) {
	t.Run("embedded", func(t *testing.T) { test(t, func(w *simtest.World) anyRedis { return simredis.New(w, options) }) })
	t.Run("real", func(t *testing.T) {
		server := twins.Redis(t, options)
		test(t, func(w *simtest.World) anyRedis { return server.In(w) })
	})
}

// scans is a world whose process must find each of three jobs once.
func scans(add func(*simtest.World) anyRedis, followsCursor, deduplicates bool) func(*simtest.World) {
	return func(w *simtest.World) {
		r, wrong := add(w), w.Never("each job is found once")
		r.Do("MSET", "job:1", "", "job:2", "", "job:3", "", "other", "")
		w.Go("a", func(ctx context.Context, p *simtest.Process) error {
			client := redis.NewClient(&redis.Options{Addr: r.Addr()})
			var jobs []string
			for cursor, more := uint64(0), true; more; more = cursor != 0 && followsCursor {
				page, next, err := client.Scan(ctx, cursor, "job:*", 100).Result()
				if jobs, cursor = append(jobs, page...), next; err != nil {
					return err
				}
			}
			if slices.Sort(jobs); deduplicates {
				jobs = slices.Compact(jobs)
			}
			if len(jobs) != 3 {
				wrong.Saw(p, fmt.Sprint(jobs))
			}
			return nil
		})
	}
}

func TestScansPageAndRepeat(t *testing.T) {
	onBothServers(t, simredis.Options{}, func(t *testing.T, add func(*simtest.World) anyRedis) {
		const invariant = "each job is found once"
		t.Run("one page", func(t *testing.T) { contains(t, twins.Fails(t, invariant, scans(add, false, true)), "short-scan") })
		t.Run("duplicates", func(t *testing.T) { contains(t, twins.Fails(t, invariant, scans(add, true, false)), "repeat-scan") })
		t.Run("fixed", func(t *testing.T) { twins.Passes(t, scans(add, true, true)) })
	})
}

func TestASmallHashIsScannedAtOnce(t *testing.T) {
	onBothServers(t, simredis.Options{}, func(t *testing.T, add func(*simtest.World) anyRedis) {
		script[*redis.Client]{
			fault: "fault short-scan process=a point=redis.hscan", want: "00s a: [0 [f v]]",
			processes: all(commands("hset h f v", "?hscan h 0")),
		}.run(t, func(w *simtest.World) connect {
			address := add(w).Addr()
			return func(context.Context) *redis.Client { return redis.NewClient(&redis.Options{Addr: address}) }
		})
	})
}

// A consumer that trusts XACK gets the entry again from a replica that has not seen it.
func TestAFailoverLosesAnAcknowledgement(t *testing.T) {
	onBothServers(t, simredis.Options{Failover: true}, func(t *testing.T, add func(*simtest.World) anyRedis) {
		contains(t, twins.Fails(t, "nothing is pending", func(w *simtest.World) {
			r, acknowledged := add(w), false
			r.Do("XGROUP", "CREATE", "s", "g", "0", "MKSTREAM")
			r.Do("XADD", "s", "1-1", "k", "v")
			r.Do("XREADGROUP", "GROUP", "g", "a", "STREAMS", "s", ">")
			w.Go("a", func(ctx context.Context, _ *simtest.Process) error {
				err := redis.NewClient(&redis.Options{Addr: r.Addr()}).XAck(ctx, "s", "g", "1-1").Err()
				acknowledged = err == nil
				return err
			})
			w.Finally("nothing is pending", func() error {
				if pending := r.Do("XPENDING", "s", "g")[0]; acknowledged && pending != "0" {
					return fmt.Errorf("%s is", pending)
				}
				return nil
			})
		}), "redis-failover process=a point=redis.xack")
	})
}
