// Command wallet runs package wallet.
package main

import (
	"crypto/rand"
	"flag"
	"log"
	"os"

	"github.com/redis/go-redis/v9"

	"github.com/fencepost-sim/fencepost/tests/harness/programs/internal/wallet"
)

var fixed = flag.Bool("fixed", false, "keep keys and balances in Redis")

func main() {
	flag.Parse()
	client := redis.NewClient(&redis.Options{Addr: os.Getenv("REDIS_ADDR")})
	log.Fatal(wallet.Service{Redis: client, Fixed: *fixed, Entry: rand.Text}.Serve())
}
