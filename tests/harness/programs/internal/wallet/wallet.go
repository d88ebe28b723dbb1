// Package wallet is a service with two bugs: it keeps idempotency keys in memory, and each replica
// caches the balance. With Fixed it keeps both in Redis.
package wallet

import (
	"fmt"
	"net/http"
	"sync"

	"github.com/redis/go-redis/v9"
)

var (
	mutex   sync.Mutex
	entries = map[string]string{} // by idempotency key
	cached  *int64
)

// Service is one replica.
type Service struct {
	Redis *redis.Client
	Fixed bool
	Entry func() string // returns a new ID
}

// Serve listens on port 80.
func (s Service) Serve() error {
	http.HandleFunc("POST /deposit/{key}", s.deposit)
	http.HandleFunc("GET /balance", s.balance)
	return http.ListenAndServe(":80", nil)
}

func (s Service) deposit(w http.ResponseWriter, r *http.Request) {
	mutex.Lock()
	defer mutex.Unlock()
	key := r.PathValue("key")
	if s.Fixed {
		entries[key] = key
	} else if entries[key] == "" {
		entries[key] = s.Entry()
	}
	cached = nil
	if err := s.Redis.SAdd(r.Context(), "deposits", entries[key]).Err(); err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	}
}

func (s Service) balance(w http.ResponseWriter, r *http.Request) {
	mutex.Lock()
	defer mutex.Unlock()
	if cached == nil || s.Fixed {
		balance, err := s.Redis.SCard(r.Context(), "deposits").Result()
		if err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		cached = &balance
	}
	fmt.Fprint(w, *cached)
}
