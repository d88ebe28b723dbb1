//go:build fencepost_integration

package stores

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/fencepost-sim/fencepost/engine/idempotency/redistest"
	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simredis"
)

type rd = actor[*redis.Client]

// commands is steps for Redis.
func commands(lines ...string) func(*rd) {
	return func(a *rd) {
		for _, line := range lines {
			if pause, err := time.ParseDuration(line); err == nil {
				time.Sleep(pause)
				continue
			}
			var words []any
			for word := range strings.FieldsSeq(strings.TrimPrefix(line, "?")) {
				words = append(words, word)
			}
			if value, err := a.client.Do(a, words...).Result(); err != nil && err != redis.Nil {
				a.record(strings.Fields(err.Error())[0])
			} else if line[0] == '?' {
				a.record(value)
			}
		}
	}
}

func pops(after, timeout time.Duration) func(*rd) {
	return func(a *rd) {
		sleep(after)
		a.record(a.client.BLPop(a, timeout*time.Second, "q").Val())
	}
}

func transaction(a *rd) {
	a.record(a.client.Watch(a, func(tx *redis.Tx) error {
		sleep(2)
		_, err := tx.TxPipelined(a, func(p redis.Pipeliner) error {
			p.Incr(a, "n")
			return p.Decr(a, "m").Err()
		})
		return err
	}, "n") == nil, a.client.MGet(a, "n", "m").Val())
}

func subscribes(a *rd) { a.record(must(a.client.Subscribe(a, "news").ReceiveMessage(a)).Payload) }

var incrThenRead = all(commands("incr n"), commands("1s", "?get n", "29s", "?get n"))

var redisScripts = []script[*redis.Client]{
	{"expiry", "", all(commands("set k v ex 10", "9s", "?get k", "2s", "?get k")), "09s a: v; 11s a: <nil>"},
	{"script", "", all(commands("?eval return(redis.call('incrby',KEYS[1],3)) 1 n")), "00s a: 3"},
	{"transaction", "", all(transaction), "02s a: true [1 -1]"},
	{"watch", "", all(transaction, commands("1s", "set n 7")), "02s a: false [7 <nil>]"},
	{"waiters are served in order", "", all(pops(2, 0), pops(1, 0), pops(3, 20), commands("9s", "rpush q x y")),
		"09s a: [q y]; 09s b: [q x]; 23s c: []"},
	{"a dead waiter takes nothing", "", all(func(a *rd) {
		go pops(0, 0)(a)
		sleep(1)
	}, commands("2s", "rpush q x", "?llen q")), "02s b: 1"},
	{"streams", "", all(commands("xadd s 1-1 k old", "xgroup create s g $", "4s", "xadd s 2-1 k new"), func(a *rd) {
		sleep(1)
		a.record(must(a.client.XRead(a, &redis.XReadArgs{Streams: all("s", "$")}).Result())[0].Messages[0].ID)
	}, func(a *rd) {
		sleep(1)
		read := &redis.XReadGroupArgs{Group: "g", Consumer: "c", Streams: all("s", ">")}
		a.record(must(a.client.XReadGroup(a, read).Result())[0].Messages[0].ID)
	}), "04s b: 2-1; 04s c: 2-1"},
	{"pubsub", "", all(subscribes, commands("2s", "?publish news x", "1s", "?publish news y")), "02s a: x; 02s b: 1; 03s b: 0"},
	{"a burst from a script", "", all(func(a *rd) {
		messages := a.client.PSubscribe(a, "n*").Channel()
		a.record((<-messages).Payload, (<-messages).Payload, (<-messages).Payload)
	}, func(a *rd) {
		sleep(7)
		a.client.Eval(a, "for i = 1, 3 do redis.call('publish', 'news', i) end", nil)
	}), "07s a: 1 2 3"},
	{"a dropped message", "fault drop-messages process=a",
		all(subscribes, commands("2s", "publish news x", "1s", "publish news y")), "03s a: y"},
	{"a partition delays a message", "fault partition process=a point=redis.subscribe position=unanswered span=6s",
		all(subscribes, commands("2s", "publish news x")), "06s a: x"},
	{"crash before", "fault crash process=a point=redis.incr position=before", incrThenRead, "01s b: <nil>; 30s b: <nil>"},
	{"crash after", "fault crash process=a point=redis.incr position=unanswered", incrThenRead, "01s b: 1; 30s b: 1"},
	{"crash in a transaction", "fault crash process=a point=redis.exec position=before",
		all(transaction, commands("3s", "?get n")), "03s b: <nil>"},
	// go-redis retries in the next three.
	{"lost request", "fault lose-request process=a point=redis.incr position=before", incrThenRead, "01s b: 1; 30s b: 1"},
	{"lost reply", "fault lose-reply process=a point=redis.incr position=unanswered", incrThenRead, "01s b: 2; 30s b: 2"},
	{"stall", "fault stall process=a point=redis.incr position=before span=20s", incrThenRead, "01s b: <nil>; 30s b: 2"},
	{"refusal", "fault refuse process=a point=redis.incr position=before span=20s", incrThenRead,
		"00s a: LOADING; 01s b: <nil>; 30s b: <nil>"},
	{"refusal in a transaction", "fault refuse process=a point=redis.decr position=before span=20s", all(transaction),
		"02s a: false [<nil> <nil>]"},
	{"refusal at the start of a transaction", "fault refuse process=a point=redis.multi position=before span=1s",
		all(commands("?multi", "?incr n", "?exec", "?incr n")), "00s a: OK; 00s a: LOADING; 00s a: EXECABORT; 00s a: 1"},
	{"failover", "fault redis-failover process=a point=redis.ping position=after count=2",
		all(commands("set k 1 ex 10", "2s", "set k 2", "set new 1", "set k 3 nx", "ping", "?mget k new", "9s", "?get k")),
		"02s a: [1 <nil>]; 11s a: <nil>"},
	{"failover to a fast clock", "fault redis-failover process=a point=redis.incr position=after span=1m",
		all(commands("set k 1 ex 10", "set kept 1", "incr n", "?mget k kept n")), "00s a: [<nil> 1 <nil>]"},
}

type connect = func(context.Context) *redis.Client

func TestRedis(t *testing.T) {
	own := func(options redis.Options) func(*simtest.World) connect {
		return func(w *simtest.World) connect {
			simredis.New(w, simredis.Options{Addr: "localhost:6379"})
			return func(context.Context) *redis.Client { return redis.NewClient(new(options)) }
		}
	}
	shared := func(*simtest.World) connect {
		memory := redistest.NewMemory()
		return func(context.Context) *redis.Client { return memory.Client }
	}
	for _, s := range redisScripts {
		t.Run(s.name+"/RESP3", func(t *testing.T) { s.run(t, own(redis.Options{})) })
		t.Run(s.name+"/RESP2", func(t *testing.T) { s.run(t, own(redis.Options{Protocol: 2, DB: 3})) })
		t.Run(s.name+"/NewMemory", func(t *testing.T) { s.run(t, shared) })
	}
}

func TestRedisFailoverIsSearchedOnRequest(t *testing.T) {
	world := func(failover bool) func(*simtest.World) {
		return func(w *simtest.World) {
			server := simredis.New(w, simredis.Options{Failover: failover})
			w.Finally("the key is stored", func() error {
				_, err := server.Get("k")
				return err
			})
			w.Go("a", func(ctx context.Context, _ *simtest.Process) error {
				options := must(redis.ParseURL(server.URL()))
				options.Password = "hunter2"
				return redis.NewClient(options).Set(ctx, "k", "v", 0).Err()
			})
		}
	}
	twins.Passes(t, world(false))
	description := twins.Fails(t, "the key is stored", world(true))
	contains(t, description, "redis-failover", "SET k v → OK  (redis_test.go:")
	if strings.Contains(description, "hunter2") {
		t.Error("the password is shown:", description)
	}
}

func TestAFakeServerAndChecksShareRedisWithProcesses(t *testing.T) {
	script[*redis.Client]{processes: all(pops(0, 0)), want: "05s a: [q x]"}.run(t,
		func(w *simtest.World) func(context.Context) *redis.Client {
			memory, ctx := redistest.NewMemory(), context.Background()
			must(memory.Set(ctx, "seed", "x", 0).Result())
			time.AfterFunc(5*time.Second, func() { memory.RPush(ctx, "q", "x") })
			w.Always("the seed stays", func() error { return memory.Get(ctx, "seed").Err() })
			w.Finally("the seed is left", func() error { return memory.Get(ctx, "seed").Err() })
			return func(context.Context) *redis.Client { return memory.Client }
		})
}

func TestRedisExplainsWhatItLacks(t *testing.T) {
	sends := func(address, data string) string {
		return setupError(t, "", func(w *simtest.World) {
			simredis.New(w, simredis.Options{})
			simredis.New(w, simredis.Options{Addr: address})
			w.Go("a", func(context.Context, *simtest.Process) error {
				_, err := fmt.Fprint(must(net.Dial("tcp", address)), data)
				sleep(1)
				return err
			})
		})
	}
	contains(t, sends("cache:1", "\x16\x03\x01"), "TLS, which is not simulated")
	contains(t, sends("cache:1", "ECHO 'a b'\r\n"), "quotes in an inline command")
	contains(t, sends("cache:1", "*1\r\n$8\r\nJSON.GET\r\n"), "no command JSON.GET", "simredis.Start")
	contains(t, sends("cache:1", "*3\r\n$4\r\nEVAL\r\n$15\r\nredis.call('x')\r\n$1\r\n0\r\n"), "a script calls")
	contains(t, sends("cache:1", "*2\r\n$10\r\nPSUBSCRIBE\r\n$12\r\n__keyevent@*\r\n"), "no keyspace")
	contains(t, sends("cache", ""), "not a host and a port")
	contains(t, sends("", ""), "two stores")
}

func TestFaultsOutlastALeaseThatAScriptSets(t *testing.T) {
	outlastsLease(t, func(*simtest.World) func(context.Context) error {
		client := redistest.NewMemory()
		return func(ctx context.Context) error {
			return client.Eval(ctx, "return redis.call('set', KEYS[1], 1, 'ex', 120)", all("lock")).Err()
		}
	})
}

func TestAFailureExplainsALateReplyAndAnUnfinishedRun(t *testing.T) {
	twins.NeedRuntime(t)
	const plan = "fault stall process=a point=redis.incr position=before span=2s"
	report, err := simtest.Explore(simtest.Options{Plan: plan}, func(w *simtest.World) {
		server := simredis.New(w, simredis.Options{})
		sum := w.NoLostUpdate("it counts once", func() int64 { return 0 })
		w.Go("a", func(ctx context.Context, p *simtest.Process) error {
			client := redis.NewClient(&redis.Options{Addr: server.Addr()})
			defer p.Wait(ctx)
			return sum.Add(p, 1, func() error { return client.Incr(ctx, "n").Err() })
		})
		w.Until(func() bool { return false })
	})
	if err != nil || len(report.Failures) == 0 {
		t.Fatal(report, err)
	}
	contains(t, simtest.Describe(&report.Failures[0]), "it must be 1.", "World.Until never held", "INCR n → 1, 2s late")
}

// The faulty client speaks the protocol itself, and takes the end of the stream for that of a
// value.
func TestATruncatedReplyIsTakenForTheWhole(t *testing.T) {
	const token = "a token that is longer than its header"
	world := func(fixed bool) func(*simtest.World) {
		return func(w *simtest.World) {
			cache, wrong := simredis.New(w, simredis.Options{}), w.Never("the token is whole")
			cache.Do("SET", "token", token)
			w.Go("client", func(_ context.Context, p *simtest.Process) error {
				conn, err := net.Dial("tcp", cache.Addr())
				if err != nil {
					return err
				}
				fmt.Fprint(conn, "*2\r\n$3\r\nGET\r\n$5\r\ntoken\r\n")
				reply := bufio.NewReader(conn)
				if header, err := reply.ReadString('\n'); err != nil || header[0] != '$' {
					return errors.New("no value")
				}
				value, err := reply.ReadString('\n')
				if err != nil && (fixed || err != io.EOF) {
					return err
				} else if strings.TrimSpace(value) != token {
					wrong.Saw(p, value)
				}
				return nil
			})
		}
	}
	twins.Check(t, "the token is whole", world(false), world(true))
}
