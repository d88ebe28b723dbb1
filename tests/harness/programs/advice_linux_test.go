//go:build fencepost_integration

package programs

import (
	"context"
	"os"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
)

func TestOnlyAFailureThatNeedsLostWritesGetsTheAdviceToLeaveThemOut(t *testing.T) {
	twins.NeedRuntime(t)
	const plan = "power-loss process=a point=file.write position=unanswered span=1s"
	for _, needsLoss := range []bool{true, false} {
		report, err := simtest.Explore(simtest.Options{Plan: plan}, func(w *simtest.World) {
			wrong, file := w.Never("it restarts well"), w.Disk("a").Path("state")
			w.Go("a", func(_ context.Context, p *simtest.Process) error {
				if state, _ := os.ReadFile(file); p.Life() > 1 && (len(state) == 0 || !needsLoss) {
					wrong.Saw(p, "a bad restart")
				}
				return os.WriteFile(file, []byte("state"), 0o600)
			})
		})
		if err != nil || len(report.Failures) == 0 {
			t.Fatal(report, err)
		}
		if text := simtest.Describe(&report.Failures[0]); strings.Contains(text, "This failure needs power-loss") != needsLoss {
			t.Errorf("needs the loss: %t, but:\n%s", needsLoss, text)
		}
	}
}
