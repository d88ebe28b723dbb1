//go:build fencepost_integration

package revision

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestPruningKeepsWhatCompilesAtItsLine(t *testing.T) {
	const tests = `package m

import (
	"os"
	"testing"

	"m/added"
)

type fake struct{ added.Thing }

func (fake) Close() error { return nil }

func build(
	size Size,
) fake {
	return fake{}
}

func TestNew(t *testing.T) {
	t.Log(os.Args, build(1))
}

func TestOld(t *testing.T) { t.Log(Old) }
`
	folder := t.TempDir()
	for name, text := range map[string]string{"go.mod": "module m\n\ngo 1.26\n", "m.go": "package m; const Old = 1", "m_test.go": tests} {
		if err := os.WriteFile(filepath.Join(folder, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	root := realPath(folder)
	r := &Revision{Root: root, tree: root}
	if err := r.PruneTests(t.Context(), folder, nil); err != nil {
		t.Fatal(err)
	}
	if errors := compileErrors(t.Context(), folder, nil); len(errors) > 0 {
		t.Errorf("it does not compile: %v", errors)
	}
	text, err := os.ReadFile(filepath.Join(folder, "m_test.go"))
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(string(text), "\n")
	for number, want := range map[int]string{4: `_ "os"`, 20: "func TestNew(t *testing.T) { panic(", 24: "{ t.Log(Old) }"} {
		if !strings.Contains(lines[number-1], want) {
			t.Errorf("line %d lacks %q:\n%s", number, want, text)
		}
	}
}
