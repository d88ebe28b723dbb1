package differential

import (
	"testing"
	"testing/synctest"
	"time"
)

func wantFirstKey(t *testing.T, keys map[string]bool, want string) {
	t.Helper()
	for key := range keys {
		if key != want {
			t.Fatal("the first key is", key)
		}
		return
	}
}

// The line of its failure is that of the call, as in any other test.
func TestFlakyHelperInSynctest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		wantFirstKey(t, map[string]bool{"a": true, "b": true, "c": true}, "a")
	})
}

// A bubble has a clock of its own, so this test cannot fail.
func TestTimesABubble(t *testing.T) {
	began := time.Now()
	synctest.Test(t, func(*testing.T) {
		for hours := range map[time.Duration]bool{0: true, 1: true} {
			time.Sleep(hours * time.Hour)
			return
		}
	})
	if time.Since(began) >= time.Hour {
		t.Fatal("it has taken an hour")
	}
}

// Nothing here depends on the time that the bubble takes.
func TestFlakyAfterABubble(t *testing.T) {
	synctest.Test(t, func(*testing.T) { time.Sleep(time.Hour) })
	if addTwice(loseUpdate) != 2 {
		t.Fatal("an update is lost")
	}
}
