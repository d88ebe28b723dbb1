// Package broken breaks each of the rules once.
package broken

import (
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/google/uuid"
	"go.mongodb.org/mongo-driver/v2/mongo"
)

var (
	_ = os.Getenv
	_ mongo.Client
	_ sync.Mutex
	_ = uuid.NewString
	_ = time.Now
	_ = rand.Int
)

func breaks(m map[string]int) []string {
	go breaks(m)
	for range m {
	}
	for range maps.Keys(m) {
	}
	messages := make(chan int)
	select {
	case messages <- 1:
	}
	return slices.Sorted(maps.Keys(m))
}
