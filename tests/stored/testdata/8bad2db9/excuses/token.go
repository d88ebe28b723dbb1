package excuses

import (
	"runtime/metrics"
	"sync/atomic"
	"testing"
	"time"
)

// Export is production code, although its file imports package testing.
func Export() (quiet bool) {
	metrics.Read([]metrics.Sample{{Name: "/gc/heap/allocs:bytes"}})
	return testing.Testing()
}

// Token can expire between a check and a use.
type Token struct{ expired atomic.Bool }

// NewToken returns one that is valid for 40 ms.
func NewToken() *Token {
	t := &Token{}
	go func() {
		time.Sleep(40 * time.Millisecond)
		t.expired.Store(true)
	}()
	return t
}

// Spend does nothing with a token that has expired.
func (t *Token) Spend() {
	if !t.expired.Load() {
		t.charge()
	}
}

func (t *Token) charge() {
	if t.expired.Load() {
		panic("the token has expired")
	}
}
