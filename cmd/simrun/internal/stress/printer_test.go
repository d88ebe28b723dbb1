package stress

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestALongBuildIsNotSilent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		status := &Status{Out: &out}
		for range 25 {
			status.Progress(Progress{})
			time.Sleep(time.Second)
		}
		if out.String() != "still building\nstill building\n" {
			t.Errorf("got %q", &out)
		}
	})
}
