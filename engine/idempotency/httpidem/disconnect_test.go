package httpidem_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/httpidem"
	"github.com/fencepost-sim/fencepost/engine/idempotency/idemtest"
)

// The handler honors its context. The client disconnects during the payment, and retries.
func TestDisconnectingClientIsChargedOnce(t *testing.T) {
	for cancelled, charges := range map[bool]int64{false: 1, true: 2} {
		guard, err := idempotency.Init(t.Context(), idempotency.Config{Store: &idemtest.Memory{}, DisableSweeper: true})
		if err != nil {
			t.Fatal(err)
		}
		var paid atomic.Int64
		started, left, done := make(chan bool, 2), make(chan bool, 2), make(chan bool, 2)
		pay := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			paid.Add(1) // the provider has the request
			started <- true
			<-left
			if r.Context().Err() != nil {
				w.WriteHeader(http.StatusBadGateway)
			}
		})
		guarded := httpidem.New(guard, httpidem.Options{CancelWithClient: cancelled})(pay)
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			// The server cancels derived contexts one by one, so a waiter could wake before all are
			// done. Once end returns, all are.
			request, end := context.WithCancel(context.WithoutCancel(r.Context()))
			stop := context.AfterFunc(r.Context(), func() { end(); left <- true })
			ctx := context.WithValue(context.WithValue(request, idempotency.TenantID, "t"), idempotency.Subject, "a")
			guarded.ServeHTTP(w, r.WithContext(ctx))
			stop()
			end()
			done <- true
		}))
		call := func(ctx context.Context) (status int) {
			request, err := http.NewRequestWithContext(ctx, http.MethodPost, server.URL, nil)
			if err != nil {
				t.Fatal(err)
			}
			request.Header.Set(httpidem.KeyHeader, "k1")
			response, err := http.DefaultClient.Do(request)
			if err != nil {
				return 0
			}
			_ = response.Body.Close()
			return response.StatusCode
		}
		cancellable, cancel := context.WithCancel(t.Context())
		go func() { <-started; cancel() }()
		if status := call(cancellable); status != 0 {
			t.Errorf("the client that gave up got %d", status)
		}
		<-done
		left <- true
		if status := call(t.Context()); status != http.StatusOK || paid.Load() != charges {
			t.Errorf("CancelWithClient %v: the retry got %d after %d charges, want 200 after %d",
				cancelled, status, paid.Load(), charges)
		}
		server.Close()
		if err := guard.Shutdown(t.Context()); err != nil {
			t.Error(err)
		}
	}
}
