package main

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"

	"go.uber.org/goleak"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simmongo"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// output is a buffer that concurrent handlers can write to.
type output struct {
	lock sync.Mutex
	text strings.Builder
}

func (o *output) Write(bytes []byte) (int, error) {
	o.lock.Lock()
	defer o.lock.Unlock()
	return o.text.Write(bytes)
}

// Everything except the server is real here: goroutines, the wall clock, the official driver and
// the wire protocol.
func TestDemoChargesEachOrderOnce(t *testing.T) {
	var out output
	if err := run(t.Context(), &out, "", true, 5); err != nil {
		t.Fatal(err)
	}
	want := "charge 250 cents for order 1, attempt 1\n" +
		"charge 500 cents for order 2, attempt 1\n" +
		"charge 750 cents for order 3, attempt 1\n" +
		"charge 1000 cents for order 4, attempt 1\n" +
		"charge 1250 cents for order 5, attempt 1\n"
	if got := out.text.String(); got != want {
		t.Errorf("printed\n%s\nwant\n%s", got, want)
	}
}

func TestBadURIGetsAClearError(t *testing.T) {
	var out output
	for uri, want := range map[string]string{
		"":                  "--demo",
		"mongodb://host/":   "names no database",
		"postgres://host/x": "scheme",
	} {
		if err := run(t.Context(), &out, uri, false, 1); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", uri, err, want)
		}
	}
}

// bank records charges by idempotency key. It runs outside the service, so it survives crashes.
type bank map[string]bool

func (b bank) ServeHTTP(_ http.ResponseWriter, r *http.Request) {
	b[r.Header.Get("Idempotency-Key")] = true
}

// The service, wired as in main, runs through every crash window.
func TestOrdersAreChargedOnceDespiteCrashes(t *testing.T) {
	simtest.Check(t, simtest.Options{}, func(w *simtest.World) {
		charged, published := bank{}, false
		w.Serve("bank.example", charged)
		for _, name := range []string{"billing-1", "billing-2"} {
			w.Go(name, func(ctx context.Context, p *simtest.Process) error {
				eng, err := start(ctx, simmongo.EngineOptions(p, engine.Options{}), chargeWith(p.HTTPClient()))
				if err == nil && name == "billing-1" && !published {
					err = place(ctx, eng, "test", Order{Number: 1, Cents: 250})
					published = published || err == nil
				}
				if err == nil {
					p.Wait(ctx)
				}
				return err
			})
		}
		w.Finally("every order is charged once", func() error {
			if len(charged) != 1 {
				return fmt.Errorf("1 order, %d charges", len(charged))
			}
			return nil
		})
	})
}

// chargeWith returns a handler that calls the bank, which deduplicates charges by key.
func chargeWith(client *http.Client) engine.Handler[Order] {
	return func(ctx context.Context, order engine.Event[Order]) error {
		request, err := http.NewRequestWithContext(ctx, http.MethodPost, "https://bank.example/charges", http.NoBody)
		if err != nil {
			return err
		}
		request.Header.Set("Idempotency-Key", order.ID)
		response, err := client.Do(request)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		if response.StatusCode != http.StatusOK {
			return fmt.Errorf("the bank answers %s", response.Status)
		}
		return nil
	}
}
