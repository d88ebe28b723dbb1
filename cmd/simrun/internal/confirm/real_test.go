package confirm

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/stress"
)

const realTests = `package real

import (
	"testing"
	"time"
)

func TestSlow(t *testing.T) { time.Sleep(time.Hour) } // 8

func TestBare(t *testing.T) { t.Fail() } // 10

func TestOtherLine(t *testing.T) { t.Error("wrong") } // 12
`

func TestOnlyTheSameFailureConfirmsAFinding(t *testing.T) {
	folder := t.TempDir()
	t.Chdir(folder)
	for name, text := range map[string]string{"go.mod": "module example.com/real\n\ngo 1.17\n", "real_test.go": realTests} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		violation finding.Violation
		limit     time.Duration
		want      string
	}{
		{finding.Violation{Test: "TestSlow", Property: stress.NoDeadlock, Site: "real_test.go:8"}, time.Second, "not confirmed: the test is too slow"},
		{finding.Violation{Test: "TestOtherLine", Site: "real_test.go:1"}, time.Minute, "not confirmed: without delays, it fails in another way"},
		{finding.Violation{Test: "TestBare", Site: "real_test.go:10", Bare: true}, time.Minute, "confirmed with the stock Go runtime"},
	} {
		test := Test{ImportPath: "example.com/real", Dir: folder, Flags: []string{"-run=" + c.violation.Test}, TempDir: t.TempDir()}
		result := Run(t.Context(), Finding{Test: test, Violation: c.violation}, c.limit)
		if !strings.HasPrefix(result.String(), c.want) {
			t.Errorf("%s: got %q, want %q", c.violation.Test, result, c.want)
		}
	}
}
