//go:build fencepost_integration

package howto

import (
	"os"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/testutil/documented"
	"github.com/fencepost-sim/fencepost/simtest"
)

func TestMain(m *testing.M) { simtest.Main(m) }

func TestEverySnippetIsTested(t *testing.T) {
	var source string
	for _, name := range []string{"stock_test.go", "../../tests/thirdparty/etcd/etcd_linux_test.go", "mail_test.go", "program_test.go", "cache_test.go"} {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		source += strings.ReplaceAll(string(text), "github.com/fencepost-sim/fencepost/examples/", "example.com/")
	}
	for _, page := range []string{"guide/invariants.md", "guide/ci.md", "faults.md"} {
		for _, block := range documented.Blocks(t, "../../docs/"+page) {
			// The tests of cmd/simrun build and run the blocks that are whole files.
			if block.Language == "go" && !strings.HasPrefix(block.Text, "package ") {
				block.ExpectIn(t, source)
			}
		}
	}
}
