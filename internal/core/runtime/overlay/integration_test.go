package overlay

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestOnlyFencepostsOwnModuleGetsTheIntegrationTag(t *testing.T) {
	for _, c := range []struct{ modfile, goflags, arguments, want string }{
		{"module " + harness, "", "./a -bug", "-tags=fencepost_integration ./a -bug"},
		{"module " + harness + "\r\n", "", "./a -tags x,y", "-tags=x,y,fencepost_integration ./a"},
		{"module " + harness, "-tags=x", "./a", "-tags=x,fencepost_integration ./a"},
		{"module " + harness, "", "./a -tags=fencepost_integration", "./a -tags=fencepost_integration"},
		{"module " + harness + "/bench", "", "./a", "./a"},
		{"module shop\nrequire " + harness + " v0.1.0", "", "./a -tags x", "./a -tags x"},
	} {
		b := &build{
			toolchain: toolchain{GOMOD: filepath.Join(t.TempDir(), "go.mod"), GOFLAGS: c.goflags},
			given:     strings.Fields(c.goflags + " " + c.arguments),
		}
		if err := os.WriteFile(b.GOMOD, []byte(c.modfile), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(b.selectOwnTests(strings.Fields(c.arguments)), " "); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
