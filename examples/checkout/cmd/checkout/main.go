// Command checkout charges each order at the ledger. Clients retry an order until it succeeds.
package main

import (
	"crypto/rand"
	"flag"
	"log"
	"net/http"
	"os"
	"sync"
	"time"
)

var (
	addr       = flag.String("addr", ":8080", "listen address")
	stableKeys = flag.Bool("stable-keys", false, "derive the idempotency key from the order")

	ledger = os.Getenv("LEDGER_URL")
	client = &http.Client{Timeout: 5 * time.Second}
	keys   sync.Map // by order
)

func main() {
	flag.Parse()
	http.HandleFunc("POST /orders/{order}", charge)
	log.Fatal(http.ListenAndServe(*addr, nil))
}

// keyOf survives retries. Without -stable-keys it does not survive a crash.
func keyOf(order string) string {
	if *stableKeys {
		return "order-" + order
	}
	key, _ := keys.LoadOrStore(order, rand.Text()[:8])
	return key.(string)
}

func charge(w http.ResponseWriter, r *http.Request) {
	key := keyOf(r.PathValue("order"))
	log.Printf("charging order %s with key %s", r.PathValue("order"), key)
	response, err := client.Post(ledger+"/charges/"+key, "", nil)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadGateway)
		return
	}
	defer response.Body.Close()
	w.WriteHeader(response.StatusCode)
}
