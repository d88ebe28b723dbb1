// These tests depend on each other.
package late

import (
	"testing"
	"time"
)

var level int

func hold(t *testing.T, want int) {
	t.Parallel()
	level = want
	if time.Sleep(20 * time.Millisecond); level != want {
		t.Error("another test has changed the level")
	}
}

func TestLow(t *testing.T)  { hold(t, 1) }
func TestHigh(t *testing.T) { hold(t, 2) }

var created bool

func TestCreate(*testing.T) { created = true }

func TestUse(t *testing.T) {
	if !created {
		t.Error("missing")
	}
}

func TestLeavesATimer(*testing.T) {
	events := make(chan int, 1)
	time.AfterFunc(50*time.Millisecond, func() { events <- 1 })
	close(events)
}

func TestWaits(*testing.T) { time.Sleep(time.Second) }
