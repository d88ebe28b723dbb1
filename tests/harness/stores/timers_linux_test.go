//go:build fencepost_integration

package stores

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/redis/go-redis/v9"
	"golang.org/x/sys/unix"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simpostgres"
	"github.com/fencepost-sim/fencepost/simtest/simredis"
)

const (
	serverProbes = "set tcp_keepalives_idle = 5; set tcp_keepalives_interval = 1; set tcp_keepalives_count = 3;"
	cutOff       = "fault partition process=a point=time.1s span="
)

var clientProbes = net.KeepAliveConfig{Enable: true, Idle: 5 * time.Second, Interval: time.Second, Count: 3}

// timerCase is a session that holds a lock and waits. Times are seconds since its last exchange,
// and 0 means not within 40.
type timerCase struct {
	name, plan  string
	setup, then string
	thenAfter   time.Duration
	probes      net.KeepAliveConfig
	userTimeout int // in milliseconds
	want        timerResult
}

type timerResult struct {
	lockFree, clientFails int
	cause                 syscall.Errno
}

func secondsSince(began time.Time) int { return int(time.Since(began).Round(time.Second).Seconds()) }

func (c timerCase) hold(ctx context.Context, t *testing.T, url string, got *timerResult) {
	config := must(pgx.ParseConfig(url))
	config.DialFunc = (&net.Dialer{KeepAlive: -1, KeepAliveConfig: c.probes}).DialContext
	db := must(pgx.ConnectConfig(ctx, config))
	socket := db.PgConn().Conn().(*net.TCPConn)
	must(0, must(socket.SyscallConn()).Control(func(fd uintptr) {
		must(0, syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, c.userTimeout))
	}))
	must(db.Exec(ctx, c.setup+"select pg_advisory_lock(1)"))
	began := time.Now()
	time.Sleep(c.thenAfter)
	if c.then != "" {
		db.PgConn().Exec(context.Background(), c.then) // only sends
	}
	must(0, socket.SetReadDeadline(began.Add(40*time.Second)))
	if _, err := socket.Read(make([]byte, 1)); errors.As(err, &got.cause) {
		got.clientFails = secondsSince(began)
		_, readErr := socket.Read(make([]byte, 1))
		_, writeErr := socket.Write([]byte{0})
		if readErr != io.EOF || !errors.Is(writeErr, syscall.EPIPE) {
			t.Errorf("Linux reports the cause once, but the next calls get %v and %v", readErr, writeErr)
		}
	}
}

func (c timerCase) run(t *testing.T, server *simpostgres.Server) (got timerResult) {
	simtest.Check(t, simtest.Options{Plan: c.plan, Limit: time.Hour}, func(w *simtest.World) {
		url := server.In(w).URL()
		w.Never("unused")
		lives := 0
		w.Go("a", func(ctx context.Context, _ *simtest.Process) error {
			lives++
			if lives == 1 {
				c.hold(ctx, t, url, &got)
			}
			<-ctx.Done()
			return nil
		})
		w.Client("rival", func(ctx context.Context, _ *simtest.Process) error {
			began := time.Now()
			time.Sleep(time.Second / 2)
			db := must(pgx.Connect(ctx, url+"&lock_timeout=40s"))
			if _, err := db.Exec(ctx, "select pg_advisory_lock(1)"); err == nil {
				got.lockFree = secondsSince(began)
			}
			sleep(40)
			return nil
		})
	})
	return got
}

// The times were measured on PostgreSQL 15 and Linux, across a bridge between two network
// namespaces. The real ones were up to 0.5 s later.
func TestTCPTimers(t *testing.T) {
	const (
		long, short = cutOff + "1m", cutOff + "10s"
		vanish      = "fault silent-crash process=a point=time.1s span=1s"
		check       = "set client_connection_check_interval = '3s';"
		reply, busy = "select pg_sleep(2)", "select pg_sleep(20)"
	)
	free := func(after int) timerResult { return timerResult{lockFree: after} }
	server := twins.Postgres(t, simpostgres.Options{KeepDeadSessions: true})
	for _, c := range []timerCase{
		{name: "server probes", plan: long, setup: serverProbes, want: free(8)},
		{name: "one probe is answered", plan: "fault partition process=a point=time.7s span=1m", setup: serverProbes, want: free(13)},
		{name: "heals in time", plan: cutOff + "5.5s", setup: serverProbes},
		{name: "user timeout replaces the count", plan: long, setup: serverProbes + "set tcp_user_timeout = '10s';", want: free(10)},
		{name: "a reply stops the probes", plan: long, setup: serverProbes, then: reply},
		{name: "a reply times out", plan: long, setup: "set tcp_user_timeout = '4s';", then: reply, want: free(6)},
		{name: "a statement goes on", plan: long, setup: serverProbes, then: busy, want: free(20)},
		{name: "check after probes", plan: long, setup: serverProbes + check, then: busy, want: free(9)},
		{name: "check after a crash", plan: "fault crash process=a point=time.1s", setup: check, then: busy, want: free(3)},
		{name: "vanished host", plan: vanish},
		{name: "vanished host resets a probe", plan: vanish, setup: serverProbes, want: free(5)},
		{name: "client probes", plan: short, probes: clientProbes, want: timerResult{0, 8, syscall.ETIMEDOUT}},
		{name: "a request stops the probes", plan: long, probes: clientProbes, then: "select", thenAfter: 2 * time.Second},
		{name: "a request times out", plan: long, userTimeout: 4000, then: "select", thenAfter: 2 * time.Second,
			want: timerResult{0, 6, syscall.ETIMEDOUT}},
		{name: "server resets a probe", plan: short, setup: serverProbes, probes: net.KeepAliveConfig{Enable: true},
			want: timerResult{8, 15, syscall.ECONNRESET}},
		{name: "server resets a request", plan: short, setup: serverProbes, then: "select", thenAfter: 13 * time.Second,
			want: timerResult{8, 13, syscall.ECONNRESET}},
	} {
		t.Run(c.name, func(t *testing.T) {
			if got := c.run(t, server); got != c.want {
				t.Errorf("got %+v, want %+v", got, c.want)
			}
		})
	}

	// The fixed twin has the server end the session of its earlier life.
	worker := func(settings string) func(*simtest.World) {
		return func(w *simtest.World) {
			url := server.In(w).URL()
			var blocked error
			w.Finally("the lock is released", func() error { return blocked })
			w.Go("a", func(ctx context.Context, _ *simtest.Process) error {
				db, err := pgx.Connect(ctx, url+"&lock_timeout=20s"+settings)
				if err != nil {
					return err
				}
				_, err = db.Exec(ctx, "select pg_advisory_lock(1)")
				if err != nil && strings.Contains(err.Error(), "lock timeout") {
					blocked = err
					return nil
				}
				sleep(2)
				return err
			})
		}
	}
	twins.Needs(t, "the lock is released", func(fixed bool) func(*simtest.World) {
		if fixed {
			return worker("&tcp_keepalives_idle=5&tcp_keepalives_interval=1&tcp_user_timeout=8000")
		}
		return worker("")
	}, faults.SilentCrash)
}

func TestTCPTimersWithDefaultOptions(t *testing.T) {
	schema := strings.ReplaceAll(serverProbes, "set ", "alter database postgres set ")
	server := twins.Postgres(t, simpostgres.Options{Addr: "127.0.0.1:28300", Schema: schema})
	const noProbes = "set tcp_keepalives_idle = 0;"
	for _, c := range []timerCase{
		{plan: "fault silent-crash process=a point=time.1s", want: timerResult{lockFree: 1}},
		{plan: "fault cut-outbound process=a point=time.1s peers=postgres span=1m", want: timerResult{lockFree: 8}},
		{plan: cutOff + "10s", setup: noProbes, probes: clientProbes, want: timerResult{11, 8, syscall.ETIMEDOUT}},
		{plan: cutOff + "10s", setup: noProbes, userTimeout: 4000, then: "select pg_sleep(20)", thenAfter: 2 * time.Second,
			want: timerResult{11, 6, syscall.ETIMEDOUT}}, // the statement never arrives
	} {
		if got := c.run(t, server); got != c.want {
			t.Errorf("%s: got %+v, want %+v", c.plan, got, c.want)
		}
	}
	for _, fixed := range []bool{false, true} {
		report := must(simtest.Explore(simtest.Options{Plan: cutOff + "20s"}, func(w *simtest.World) {
			server.In(w)
			leaders := w.AtMostOne("one node leads")
			for _, name := range []string{"a", "b"} {
				w.Go(name, func(ctx context.Context, p *simtest.Process) error { return lead(ctx, p, leaders, fixed) })
			}
		}))
		if passed := len(report.Failures) == 0; passed != fixed {
			t.Errorf("a leader is cut off: fixed is %v, but passed is %v", fixed, passed)
		}
	}
}

func probingRedis(address string) *redis.Client {
	dialer := &net.Dialer{KeepAliveConfig: clientProbes}
	return redis.NewClient(&redis.Options{Addr: address, Dialer: dialer.DialContext, MaxRetries: -1})
}

func TestTCPTimersLetAPoolDropItsDeadConnection(t *testing.T) {
	simtest.Check(t, simtest.Options{Plan: cutOff + "10s"}, func(w *simtest.World) {
		address := simredis.New(w, simredis.Options{}).Addr()
		w.Never("unused")
		w.Client("a", func(ctx context.Context, _ *simtest.Process) error {
			db := probingRedis(address)
			first := must(db.ClientID(ctx).Result())
			sleep(12)
			if second := must(db.ClientID(ctx).Result()); second == first {
				t.Error("the connection has outlived its probes")
			}
			return db.Close()
		})
	})
}

func TestTCPTimersEndADeadClientOfRedis(t *testing.T) {
	for after, want := range map[time.Duration]int64{9 * time.Minute: 0, 11 * time.Minute: 1} {
		options := simtest.Options{Plan: "fault silent-crash process=a point=time.1s", Limit: time.Hour}
		simtest.Check(t, options, func(w *simtest.World) {
			address := simredis.New(w, simredis.Options{KeepDeadSessions: true}).Addr()
			w.Never("unused")
			w.Go("a", func(ctx context.Context, _ *simtest.Process) error {
				return probingRedis(address).BLPop(ctx, 0, "jobs").Err()
			})
			w.Client("b", func(ctx context.Context, _ *simtest.Process) error {
				time.Sleep(after)
				db := probingRedis(address)
				must(db.RPush(ctx, "jobs", "one").Result())
				if left := db.LLen(ctx, "jobs").Val(); left != want {
					t.Errorf("after %v, %d jobs are left, want %d", after, left, want)
				}
				return db.Close()
			})
		})
	}
}

// With such short timers, most partitions of the search end a connection.
func TestTCPTimersWithOtherFaults(t *testing.T) {
	dialer := &net.Dialer{
		KeepAliveConfig: net.KeepAliveConfig{Enable: true, Idle: time.Second, Interval: time.Second},
		Control: func(_, _ string, raw syscall.RawConn) error {
			return raw.Control(func(fd uintptr) {
				must(0, syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, 500))
			})
		},
	}
	twins.Passes(t, func(w *simtest.World) {
		store := simredis.New(w, simredis.Options{KeepDeadSessions: true})
		w.Finally("both are done", func() error {
			if done := store.Do("SMEMBERS", "done"); len(done) != 2 {
				return fmt.Errorf("only %v", done)
			}
			return nil
		})
		for _, name := range []string{"a", "b"} {
			w.Go(name, func(context.Context, *simtest.Process) error {
				ctx := context.Background()
				db := redis.NewClient(&redis.Options{Addr: store.Addr(), Dialer: dialer.DialContext, ReadTimeout: -1})
				defer db.Close()
				db.Subscribe(ctx, "news")
				db.BLPop(ctx, 2*time.Second, "nothing")
				pipeline := db.Pipeline()
				pipeline.Publish(ctx, "news", name)
				pipeline.SAdd(ctx, "done", name)
				_, err := pipeline.Exec(ctx)
				return err
			})
		}
	})
}
