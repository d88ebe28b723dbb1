package overlay

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyALongBuildShowsItsProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for length, want := range map[time.Duration]int{9 * time.Second: 0, 35 * time.Second: 2} {
			var log strings.Builder
			stop := PrintProgress("linking", &log)
			time.Sleep(length)
			stop()
			if strings.Count(log.String(), "still linking") != want {
				t.Errorf("after %v: %q", length, &log)
			}
		}
	})
}
