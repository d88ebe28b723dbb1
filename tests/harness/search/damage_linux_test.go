//go:build fencepost_integration

package search

import (
	"context"
	"fmt"
	"hash/crc32"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
)

// Three replicas hold a record. The faulty one trusts its file, without a checksum.
func TestDamagedFiles(t *testing.T) {
	const record = "the balance is 100"
	sealed := func(text string) string { return fmt.Sprintf("%s|%08x", text, crc32.ChecksumIEEE([]byte(text))) }
	twins.Needs(t, "only true records are served", func(fixed bool) func(*simtest.World) {
		return func(w *simtest.World) {
			wrong, names, refused := w.Never("only true records are served"), []string{"a", "b", "c"}, map[string]bool{}
			w.MayLose(1, names...)
			w.DamageFiles()
			w.Always("two replicas are whole", func() error { return map[bool]error{true: os.ErrInvalid}[len(refused) > 1] })
			for _, name := range names {
				w.Disk(name).WriteFile("record", []byte(sealed(record)))
				w.Go(name, func(_ context.Context, p *simtest.Process) error {
					data, err := os.ReadFile(w.Disk(name).Path("record"))
					if text, _, _ := strings.Cut(string(data), "|"); err == nil && fixed && string(data) != sealed(text) {
						refused[name] = true
					} else if err == nil && text != record {
						wrong.Saw(p, "a damaged record")
					}
					_ = os.WriteFile(w.Disk(name).Path("/tmp/ready"), nil, 0o600) // it only shows that the process uses files
					time.Sleep(10 * time.Second)
					p.Note("stops")
					return nil
				})
			}
		}
	}, faults.FlipBit, faults.TruncateFile)
}
