package httpidem_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"

	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/httpidem"
	"github.com/fencepost-sim/fencepost/engine/idempotency/idemtest"
)

// authenticated stands in for your authentication middleware. It puts the tenant and the actor in
// the request's context.
func authenticated(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ctx := context.WithValue(r.Context(), idempotency.TenantID, "acme")
		next.ServeHTTP(w, r.WithContext(context.WithValue(ctx, idempotency.ActorID, "ada")))
	})
}

func ExampleNew() {
	ctx := context.Background()
	// In production: guard, err := redisstore.Init(ctx, client, "payments", idempotency.Config{})
	guard, err := idempotency.Init(ctx, idempotency.Config{Store: &idemtest.Memory{}})
	if err != nil {
		panic(err)
	}
	defer func() { _ = guard.Shutdown(ctx) }()

	guarded := httpidem.New(guard, httpidem.Options{})
	mux := http.NewServeMux()
	mux.Handle("POST /payments", authenticated(guarded(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Println("the card is charged")
		w.WriteHeader(http.StatusCreated)
		_, _ = fmt.Fprint(w, `{"receipt":"R-1"}`)
	}))))

	for _, body := range []string{`{"amount":10}`, `{ "amount": 10 }`, `{"amount":99}`} {
		request := httptest.NewRequest("POST", "/payments", strings.NewReader(body))
		request.Header.Set("Content-Type", "application/json")
		request.Header.Set("Idempotency-Key", "4711")
		response := httptest.NewRecorder()
		mux.ServeHTTP(response, request)
		fmt.Println(response.Code, response.Header().Get(httpidem.ReplayedHeader), response.Body)
	}
	// Output:
	// the card is charged
	// 201  {"receipt":"R-1"}
	// 201 true {"receipt":"R-1"}
	// 422  {"title":"The idempotency key was used for another request.","status":422,"code":"idempotency_key_body_mismatch"}
}
