// Webhook receives a payment provider's events, and has the ledger credit each of them once. With
// BUG=1 it has a bug that its test's crash table shows.
package main

import (
	"context"
	"log"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/redis/go-redis/v9"
)

// lease is how long an event stays claimed if its receiver dies.
const lease = 10 * time.Second

type receiver struct {
	redis *redis.Client
	// bug leaves out the claim, so two copies of an event can both find that it is new.
	bug bool
}

func main() {
	r := receiver{redis.NewClient(&redis.Options{Addr: os.Getenv("REDIS_ADDR")}), os.Getenv("BUG") == "1"}
	http.Handle("POST /events/{id}", r)
	stopping, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	server := &http.Server{Addr: ":8080"}
	go func() {
		if err := server.ListenAndServe(); err != http.ErrServerClosed {
			log.Fatal(err)
		}
	}()
	<-stopping.Done()
	// An event that is being credited has to be recorded, or each deployment could repeat one.
	if err := server.Shutdown(context.Background()); err != nil {
		log.Print(err)
	}
}

func (r receiver) ServeHTTP(w http.ResponseWriter, request *http.Request) {
	// The provider may hang up, but an event that is being credited has to be recorded.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(request.Context()), lease/2)
	defer cancel()
	id := request.PathValue("id")
	state, err := r.claim(ctx, id)
	switch {
	case err != nil:
		http.Error(w, "the store is unavailable", http.StatusServiceUnavailable)
	case state == "claimed":
		http.Error(w, "the event is being credited", http.StatusConflict)
	case state == "done":
	case !credit(ctx, id):
		http.Error(w, "the ledger has failed", http.StatusBadGateway) // the claim expires
	default:
		r.redis.Set(ctx, id, "done", 0) // the event is credited, whether or not this arrives
	}
}

// claim returns the state that an event had, which is empty for a new one.
func (r receiver) claim(ctx context.Context, id string) (state string, err error) {
	if r.bug {
		state, err = r.redis.Get(ctx, id).Result()
	} else {
		state, err = r.redis.SetArgs(ctx, id, "claimed", redis.SetArgs{Mode: "NX", Get: true, TTL: lease}).Result()
	}
	if err == redis.Nil {
		return "", nil
	}
	return state, err
}

func credit(ctx context.Context, id string) (ok bool) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://ledger.example/credits/"+id, nil)
	if err != nil {
		return false
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return false
	}
	defer response.Body.Close()
	return response.StatusCode == http.StatusOK
}
