// Command ledger records one charge for each idempotency key, in Redis.
package main

import (
	"flag"
	"log"
	"net/http"
	"os"

	"github.com/redis/go-redis/v9"
)

var (
	addr  = flag.String("addr", ":8080", "listen address")
	store = redis.NewClient(&redis.Options{Addr: os.Getenv("REDIS_ADDR")})
)

func main() {
	flag.Parse()
	http.HandleFunc("POST /charges/{key}", func(w http.ResponseWriter, r *http.Request) {
		if err := store.SAdd(r.Context(), "charges", r.PathValue("key")).Err(); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		}
	})
	log.Fatal(http.ListenAndServe(*addr, nil))
}
