//go:build !race

package dumps_test

import (
	"encoding/binary"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/dumps"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/memorycap"
)

func TestHugeDumpsAreRefusedUnderAMemoryCap(t *testing.T) {
	if !memorycap.Child(t) {
		return
	}
	const levels = 1_900_000
	var deep []byte
	for i := uint32(levels); i > 0; i-- {
		deep = append(binary.LittleEndian.AppendUint32(deep, 5+8*i), "\x03a\x00"...)
	}
	deep = append(append(deep, 5), make([]byte, 4+levels)...)
	refused := func(folder, want string) {
		t.Helper()
		if err := dumps.Load(newServer(t), folder); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	with := func(name, content string) string { return folderWith(t, map[string]string{name: content}) }
	refused(with("c.bson", string(deep)), "deeper than 200")
	refused(with("c.metadata.json", `{"options":{"a":`+strings.Repeat("[", levels)), "depth")
	refused(with("c.bson.gz", strings.Repeat(zipped(t, string(make([]byte, 1<<20))), 4096)), "no BSON")
	empty := strings.Repeat("\x05\x00\x00\x00\x00", 100_000) // half a megabyte
	refused(with("c.bson.gz", strings.Repeat(zipped(t, empty), 100)), "limit of 2560 MiB")
	for name, limit := range map[string]string{"c.bson": "2560 MiB", "c.metadata.json": "16 MiB"} {
		folder := with(name, "")
		check(t, os.Truncate(filepath.Join(folder, "shop", name), 4<<30))
		refused(folder, limit)
	}
}
