//go:build fencepost_integration

package main

import (
	"go/types"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

const sample = `package sample

import (
	_ "embed"
	"errors"
	"os"
	"regexp"
	"sync"
	_ "unsafe"
)

//go:embed file
var embedded string

//go:linkname linked
var linked int

type wrapped struct{ error }

func wrap(err error) error { return &wrapped{err} }

type list struct{ all []error }

func (l *list) Error() string { return "" }

type tally struct{ n int }

func (t *tally) Error() string { return "" }
func (t *tally) count()        { t.add(1) }
func (t *tally) add(n int)     { t.n += n }

var (
	problems             = &list{}
	failures, errFixed   = &tally{1}, &tally{2}
	errPrivate, errSaved = errors.New("a"), errors.New("b")
	output               = os.Stdout
	ErrPlain, ErrWrapped = errors.New("a"), wrap(ErrPlain)
	lastErr              = errors.New("none")
	limit, changed       = 1, 2
	Exported             = 3
	word                 = regexp.MustCompile("a")
	mutex                sync.Mutex
	sliced               [2]int
	cache                = map[int]int{}
	alias                = &changed
	once                 = sync.OnceFunc(func() {})
	home                 = os.Getenv("HOME")
	copied               = changed
	table                = []int{TABLE}
)

func use() { lastErr = nil; changed++; mutex.Lock(); _ = sliced[:]; failures.count(); _, _ = errFixed.Error(), &errSaved }
`

// A variable that is wrongly shared hides bugs. One that is wrongly lazy can miss a side effect.
func TestVariablesAreSharedOnlyIfNoProcessCanChangeThem(t *testing.T) {
	imports, err := exec.Command("go", "list", "-export", "-f", "packagefile {{.ImportPath}}={{.Export}}",
		"embed", "errors", "os", "regexp", "sync").Output()
	if err != nil {
		t.Fatal(err)
	}
	for folder, table := range map[string]class{"own": lazy, "library@v1.0.0": constant} {
		root := t.TempDir()
		source, config := filepath.Join(root, folder, "sample.go"), filepath.Join(root, "importcfg")
		text := strings.Replace(sample, "TABLE", strings.Repeat("0,", largeTable), 1)
		if os.Mkdir(filepath.Dir(source), 0o700) != nil ||
			os.WriteFile(source, []byte(text), 0o600) != nil || os.WriteFile(config, imports, 0o600) != nil {
			t.Fatal("cannot write to", root)
		}
		loaded, err := load(parseCompilation([]string{"-p", "example.com/sample", "-importcfg", config, source}))
		if err != nil {
			t.Fatal(err)
		}
		classes := classify(loaded).classes
		for name, want := range map[string]class{
			"embedded": foreign, "linked": pinned, "table": table,
			"ErrPlain": sentinel, "ErrWrapped": sentinel, "errSaved": sentinel, "errPrivate": constant, "errFixed": constant,
			"problems": lazy, "failures": lazy, "output": eager, "limit": constant, "word": constant,
			"lastErr": lazy, "changed": lazy, "Exported": lazy, "mutex": lazy, "sliced": lazy, "cache": lazy,
			"alias": lazy, "once": lazy, "home": eager, "copied": eager,
		} {
			if got := classes[loaded.pkg.Scope().Lookup(name).(*types.Var)]; got != want {
				t.Errorf("%s: %s is of class %d, want %d", folder, name, got, want)
			}
		}
	}
}
