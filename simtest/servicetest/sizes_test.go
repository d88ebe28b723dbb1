//go:build fencepost_integration

package servicetest_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
	"github.com/fencepost-sim/fencepost/simtest/simredis"
	"github.com/redis/go-redis/v9"
)

var withoutFaults = simtest.Options{Plan: "scene in-order"}

func TestAnAnswerOfTooManyWritesNamesItsLimit(t *testing.T) {
	export := func(w http.ResponseWriter, _ *http.Request) {
		for range 1800 {
			io.WriteString(w, strings.Repeat("x", 1000))
			w.(http.Flusher).Flush()
		}
	}
	_, err := servicetest.Explore(withoutFaults, answering(export, readAll))
	if err == nil {
		t.Fatal("the answer is not refused")
	}
	mustContain(t, err.Error(), "has reached the limit of its size, at 1.5 MB", "Raise Service.Recovery")
	patient := changed(answering(export, readAll), func(s *servicetest.Service) { s.Recovery = 20 * time.Second })
	if report, err := servicetest.Explore(withoutFaults, patient); err != nil || len(report.Failures) > 0 {
		t.Error(err, report)
	}
}

func TestASleepPastTheLimitIsRefusedWithoutWaiting(t *testing.T) {
	const tooLong = 32 * 24 * time.Hour
	for name, sleep := range map[string]func(context.Context){
		"sleep": func(context.Context) { time.Sleep(tooLong) },
		"select": func(ctx context.Context) {
			select {
			case <-ctx.Done():
			case <-time.After(tooLong):
			}
		},
	} {
		var lasted time.Duration
		_, err := servicetest.Explore(withoutFaults, func(w *simtest.World) servicetest.Service {
			w.Finally("the run is timed", func() error {
				lasted = max(lasted, w.Now())
				return nil
			})
			service := answering(func(http.ResponseWriter, *http.Request) {}, readAll)(w)
			service.Flow = func(ctx context.Context, _ *http.Client) error {
				sleep(ctx)
				return nil
			}
			return service
		})
		if !errors.Is(err, simtest.ErrInvalid) || !strings.Contains(err.Error(), "longer than 31 days") || lasted == 0 || lasted > time.Hour {
			t.Errorf("%s: after %v: %v", name, lasted, err)
		}
	}
}

func TestADistantTimerBesideAChannelIsNoSleep(t *testing.T) {
	report, err := servicetest.Explore(withoutFaults, answering(func(http.ResponseWriter, *http.Request) {}, func(client *http.Client) error {
		ready := make(chan struct{})
		time.AfterFunc(10*time.Second, func() { close(ready) })
		select {
		case <-ready:
		case <-time.After(365 * 24 * time.Hour):
		}
		return readAll(client)
	}))
	if err != nil || len(report.Failures) > 0 {
		t.Error(err, report)
	}
}

// itemsOf returns a JSON array of about that size.
func itemsOf(size int) string {
	var text strings.Builder
	for i := 0; text.Len() < size; i++ {
		fmt.Fprintf(&text, `{"id":%d,"name":"item number %d"},`, i, i)
	}
	return "[" + text.String() + "{}]"
}

// moving returns an application whose first step has that body, stores that value and gets that
// answer.
func moving(body, value, answer string) opener {
	return func(w *simtest.World) servicetest.Service {
		addr := simredis.New(w, simredis.Options{}).Addr()
		service := api(func(_ *simtest.Process, out http.ResponseWriter, r *http.Request) error {
			db := redis.NewClient(&redis.Options{Addr: addr, MaxRetries: -1, DisableIdentity: true})
			defer db.Close()
			if _, err := io.Copy(io.Discard, r.Body); err != nil {
				return err
			}
			if err := db.Set(r.Context(), "imported", value, 0).Err(); err != nil {
				return err
			}
			_, err := out.Write([]byte(answer)) // a string would leave in small writes
			return err
		})
		service.Flow = func(_ context.Context, client *http.Client) error {
			reply, err := client.Post("http://api/import", "application/json", strings.NewReader(body))
			if err != nil {
				return err
			}
			return reply.Body.Close()
		}
		return service
	}
}

func TestTheRivalOfALargeStepGetsAShortLine(t *testing.T) {
	report, err := servicetest.Explore(simtest.Options{Quick: true}, moving(itemsOf(20_000), "1", ""))
	if err != nil {
		t.Fatal(err)
	}
	text := strings.Join(report.CrashTable.Reference, "\n")
	mustContain(t, text, "with another value for id, name, id.2, ", " more")
	for line := range strings.Lines(text) {
		if len(line) > 500 {
			t.Errorf("a line has %d characters: %s", len(line), line)
		}
	}
}

// BenchmarkSizes shows whether the likely runs cost the same for each byte at ten times the size.
func BenchmarkSizes(b *testing.B) {
	for _, c := range []struct {
		name string
		size int
		open func(large string) opener
	}{
		{"body", 1e6, func(large string) opener { return moving(large, "1", "") }},
		{"value", 20e6, func(large string) opener { return moving("{}", large, "") }},
		{"answer", 50e6, func(large string) opener { return moving("{}", "1", large) }},
	} {
		for _, size := range []int{c.size / 10, c.size} {
			b.Run(fmt.Sprint(c.name, "/", size), func(b *testing.B) {
				open := c.open(itemsOf(size))
				b.SetBytes(int64(size))
				for b.Loop() {
					if report, err := servicetest.Explore(simtest.Options{Quick: true}, open); err != nil || len(report.Failures) > 0 {
						b.Fatal(err, report)
					}
				}
			})
		}
	}
}
