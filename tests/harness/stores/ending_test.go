//go:build fencepost_integration

package stores

// However a process ends, the other end of each of its connections hears of it.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simpostgres"
	"github.com/fencepost-sim/fencepost/simtest/simredis"
)

// resource is what a connection holds at its other end. take returns a function that sends one more
// request and closes the connection, without waiting for a reply.
type resource struct {
	take func(ctx context.Context) (leave func())
	held func() bool
}

func postgresResource(server *simpostgres.Server, statement string) func(*simtest.World) resource {
	return func(w *simtest.World) resource {
		db := server.In(w)
		return resource{func(ctx context.Context) func() {
			conn := must(pgx.Connect(ctx, db.URL()))
			must(conn.Exec(ctx, statement))
			return func() { conn.Close(ctx) }
		}, func() bool {
			return simpostgres.Values[int](db, "select count(*)::int from pg_locks where locktype = 'advisory'")[0] > 0
		}}
	}
}

// rawResource sends a request on a connection of its own, and gives the other end a second.
func rawResource(address, request string, held func() bool) resource {
	return resource{func(context.Context) func() {
		sleep(1)
		conn := must(net.Dial("tcp", address))
		must(io.WriteString(conn, request))
		sleep(1)
		return func() {
			must(io.WriteString(conn, "PING\r\n"))
			conn.Close()
		}
	}, held}
}

func redisResource(w *simtest.World) resource {
	server := simredis.New(w, simredis.Options{})
	return rawResource(server.Addr(), "SUBSCRIBE news\r\n", func() bool { return server.Do("PUBLISH", "news", "x")[0] != "0" })
}

func socketResource(w *simtest.World) resource {
	open := false
	w.Go("peer", func(context.Context, *simtest.Process) error {
		conn := must(must(net.Listen("tcp", ":7000")).Accept())
		open = true
		_, _ = io.Copy(io.Discard, conn) // a reset is an end too
		open = false
		return nil
	})
	return rawResource("peer:7000", "hello", func() bool { return open })
}

func handlerResource(w *simtest.World) resource {
	open := false
	w.Serve("api", http.HandlerFunc(func(reply http.ResponseWriter, r *http.Request) {
		open = true
		reply.(http.Flusher).Flush()
		<-r.Context().Done()
		open = false
	}))
	return resource{func(context.Context) func() {
		response := must(http.Get("http://api/"))
		return func() { response.Body.Close() }
	}, func() bool { return open }}
}

// endings end the first life of the process "app", by its own code or by a fault at 5 s.
var endings = map[string]func(ctx context.Context) error{
	"return": func(context.Context) error { return nil },
	"error":  func(context.Context) error { return errors.New("it gives up") },
	"exit":   func(context.Context) error { os.Exit(0); return nil },
	"panic":  func(context.Context) error { panic("on purpose") },

	string(faults.Crash):     func(context.Context) error { sleep(60); return nil },
	string(faults.PowerLoss): func(context.Context) error { sleep(60); return nil },
	string(faults.Terminate): func(ctx context.Context) error { <-ctx.Done(); return nil },
}

func endingWorld(newResource func(*simtest.World) resource, ending string, leaves bool) func(*simtest.World) {
	return func(w *simtest.World) {
		c, taken := newResource(w), false
		w.Go("app", func(ctx context.Context, p *simtest.Process) error {
			if p.Life() > 1 {
				return nil
			}
			leave := c.take(ctx)
			if sleep(1); leaves {
				leave()
			}
			return endings[ending](ctx)
		})
		w.Go("clock", func(_ context.Context, p *simtest.Process) error {
			sleep(20)
			p.Note("the check runs once more")
			return nil
		})
		w.Always("no resource outlives its process", func() error {
			held := c.held()
			if taken = taken || held; held && w.Now() > 15*time.Second {
				return errors.New("it is still held")
			}
			return nil
		})
		w.Finally("the resource was taken", func() error { return map[bool]error{false: os.ErrNotExist}[taken] })
	}
}

func TestAProcessThatEndsClosesItsConnections(t *testing.T) {
	server := twins.Postgres(t, simpostgres.Options{})
	for name, c := range map[string]struct {
		take     func(*simtest.World) resource
		timeline string
	}{
		"session":     {postgresResource(server, "select pg_advisory_lock(7)"), "ends its session, and releases its advisory locks"},
		"transaction": {postgresResource(server, "begin; select pg_advisory_xact_lock(7)"), "ends its session, rolls back its transaction"},
		"Redis":       {take: redisResource},
		"socket":      {take: socketResource},
		"handler":     {take: handlerResource},
	} {
		for ending := range endings {
			// At about one seed in six, the process ends before its last request has left.
			seeds := uint64(4)
			if ending == "return" {
				seeds = 30
			}
			for seed := range seeds {
				plan, leaves := "schedule seeded\n", seed > 1
				if _, isFault := faults.Lookup(faults.Kind(ending)); isFault {
					plan += fmt.Sprintf("fault %s process=app point=time.5s position=before occurrence=1 span=1s\n", ending)
				}
				report := must(simtest.Explore(simtest.Options{Seed: seed + 1, Plan: plan, AllowPanics: true}, endingWorld(c.take, ending, leaves)))
				if len(report.Failures) > 0 {
					t.Errorf("%s, %s, closed first: %t: %s", name, ending, leaves, simtest.Describe(&report.Failures[0]))
					break
				}
				var timeline strings.Builder
				for _, event := range report.Journal.Events {
					fmt.Fprintln(&timeline, event.Data)
				}
				contains(t, timeline.String(), c.timeline)
			}
		}
	}
}

func TestTheTimelineShowsWhenASessionReleasesItsLock(t *testing.T) {
	server := twins.Postgres(t, simpostgres.Options{})
	report := must(simtest.Explore(simtest.Options{Plan: "\n"}, func(w *simtest.World) {
		endingWorld(postgresResource(server, "select pg_advisory_lock(7)"), "exit", false)(w)
		w.Finally("there is a timeline", func() error { return os.ErrInvalid })
	}))
	contains(t, simtest.Describe(&report.Failures[0]), "app         PostgreSQL ends its session, and releases its advisory locks")
}
