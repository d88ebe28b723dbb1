package confirm

import (
	"go/parser"
	"go/token"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
)

const sample = `package p

func f() {
	mu.Lock()
	defer group.Done()
	n.Store(n.Load() + 1)
	go func() { close(a); b.Store(1) }()
	select {
	case <-a:
	default:
	}
	for range a {
	}
	if ok && // 14
		b.Load() {
	} else if m := n.Add(1); m > 0 {
	}
	switch {
	case b.Load():
	case n.Add(1) > 5 || ok: // 20
	}
	for ; b.Load(); n.Add(1) {
	}
}`

func TestADelayGoesBeforeItsOperationAndAddsNoLine(t *testing.T) {
	for _, c := range []struct {
		from, to int
		want     string
	}{
		{0, 4, "\tD; mu.Lock()"},
		{4, 5, "defer group.Done(); defer D"},
		{6, 6, "delayed0 := n.Load(); D; n.Store(delayed0 + 1)"},
		{7, 7, "{ close(a); D; b.Store(1) }"},
		{7, 0, "go func() { D; close(a)"},
		{4, 9, "\tD; select {"},
		{8, 0, "case <-a: D;"},
		{4, 12, "D; for range a {\n\t; D }"},
		{4, 15, "\tD; if ok"},
		{15, 16, "} else { D; if m := n.Add(1); m > 0 {\n\t} }"},
		{19, 20, "case func() bool { D; return true }() && (n.Add(1) > 5 || ok):"},
		{22, 22, "n.Add(1) {\n\t; D }"},
		{4, 0, "mu.Lock(); D"},
	} {
		folder := t.TempDir()
		path := filepath.Join(folder, "p.go")
		if err := os.WriteFile(path, []byte(sample), 0o600); err != nil {
			t.Fatal(err)
		}
		line := func(n int) finding.Source {
			return map[bool]finding.Source{true: {Path: path, Line: n}}[n > 0]
		}
		change, err := edit([]delay{{finding.Hold{From: line(c.from), To: line(c.to)}, 1, 1, 0}}, true)
		files := change.compact
		got := strings.ReplaceAll(files[path], "fencepostDelay(0, 1, 1, 0)", "D")
		if err != nil || !strings.Contains(got, c.want) || strings.Count(got, "\n") != strings.Count(sample, "\n") {
			t.Fatalf("lines %d to %d: %v; want %q in\n%s", c.from, c.to, err, c.want, got)
		}
		apply := exec.Command("git", "apply")
		apply.Dir, apply.Stdin = folder, strings.NewReader(files.patch(folder))
		if out, err := apply.CombinedOutput(); err != nil {
			t.Fatal(err, string(out))
		}
		for name, content := range files {
			patched, _ := os.ReadFile(name)
			if _, err := parser.ParseFile(token.NewFileSet(), name, patched, 0); err != nil || string(patched) != content {
				t.Errorf("%v: the patch makes\n%s\nand not\n%s", err, patched, content)
			}
		}
	}
}

func TestDelaysWithinOneExpressionShareItsVariable(t *testing.T) {
	path := filepath.Join(t.TempDir(), "p.go")
	if err := os.WriteFile(path, []byte(sample), 0o600); err != nil {
		t.Fatal(err)
	}
	at := finding.Source{Path: path, Line: 6}
	d := delay{Hold: finding.Hold{From: at, To: at}, first: 1, last: 1}
	const want = "\tdelayed0 := n.Load(); fencepostDelay(0, 1, 1, 0); fencepostDelay(1, 1, 1, 0); n.Store(delayed0 + 1)\n"
	if change, err := edit([]delay{d, d}, true); err != nil || !strings.Contains(change.compact[path], want) {
		t.Errorf("%v:\n%s", err, change.compact[path])
	}
}

func TestAPatchIsFormattedAndExplainsItself(t *testing.T) {
	const source = "package p\n\nimport (\n\t\"sync/atomic\"\n)\n\nfunc f(n *atomic.Int32) {\n\tn.Store(n.Load() + 1)\n}\n"
	path := filepath.Join(t.TempDir(), "p.go")
	if err := os.WriteFile(path, []byte(source), 0o600); err != nil {
		t.Fatal(err)
	}
	at := finding.Source{Path: path, Line: 8}
	change, err := edit(attempts([]finding.Hold{{From: at, To: at, Visits: 4}})[0], true)
	if err != nil {
		t.Fatal(err)
	}
	const want = `package p

import (
	"sync/atomic"
	"time"
)

func f(n *atomic.Int32) {
	delayed0 := n.Load()
	// This delay lets other goroutines run here, as the scheduler may. It changes no logic.
	time.Sleep(2 * time.Millisecond)
	n.Store(delayed0 + 1)
}
`
	if len(change.formatted) != 1 || change.formatted[path] != want {
		t.Errorf("got %q", change.formatted)
	}
	if compact := change.compact[path]; strings.Count(compact, "\n") != strings.Count(source, "\n") {
		t.Errorf("the form that is run has other lines:\n%s", compact)
	}
}

func TestASleepDoesNotChangeTheVisitsThatALaterDelayCounts(t *testing.T) {
	path := filepath.Join(t.TempDir(), "p.go")
	if err := os.WriteFile(path, []byte(sample), 0o600); err != nil {
		t.Fatal(err)
	}
	hold := finding.Hold{To: finding.Source{Path: path, Line: 4}}
	change, err := edit([]delay{{hold, 3, 3, short}, {hold, 4, 4, long}}, true)
	const want = "fencepostDelay(1, 4, 4, 25); fencepostDelay(0, 3, 3, 2); mu.Lock()"
	if err != nil || !strings.Contains(change.compact[path], want) {
		t.Errorf("%v; want %q in\n%s", err, want, change.compact[path])
	}
}
