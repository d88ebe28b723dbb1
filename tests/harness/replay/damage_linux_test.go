//go:build fencepost_integration

package replay

import (
	"context"
	"os"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/simtest"
)

const record = "the balance is 100"

// trusting reads its file without a checksum.
func trusting(isWrong func(data string) bool) func(*simtest.World) {
	return func(w *simtest.World) {
		wrong := w.Never("only true records are served")
		w.MayLose(1, "app")
		w.DamageFiles()
		w.Disk("app").WriteFile("record", []byte(record))
		w.Go("app", func(_ context.Context, p *simtest.Process) error {
			if data, err := os.ReadFile(w.Disk("app").Path("record")); err == nil && isWrong(string(data)) {
				wrong.Saw(p, "a damaged record")
			}
			err := os.WriteFile(w.Disk("app").Path("/tmp/ready"), nil, 0o600)
			time.Sleep(10 * time.Second)
			p.Note("stops")
			return err
		})
	}
}

func TestAFlippedBit(t *testing.T) {
	failsAgain(t, "only true records", trusting(func(data string) bool { return len(data) == len(record) && data != record }))
}

func TestATruncatedFile(t *testing.T) {
	failsAgain(t, "only true records", trusting(func(data string) bool { return len(data) < len(record) }))
}
