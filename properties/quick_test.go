package properties_test

import (
	"context"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/internal/enginetest/searchtest"
	"github.com/fencepost-sim/fencepost/internal/enginetest/sweep"
	"github.com/fencepost-sim/fencepost/scenarios"
)

const (
	quickSetFile  = "testdata/quick.txt"
	unreachedFile = "testdata/quick-unreached.txt"
	howToRenew    = "renew the quick set with: go test ./properties -run TheSweep -renew"
)

// The quick set stands in for the sweep: see internal/enginetest/sweep/quick.go. The runs that have
// exposed a bug come first. Together they must send the commands of all of the engine's code.
func TestTheQuickSetKeepsEveryInvariant(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile(unreachedFile)
	if err != nil {
		t.Fatal(err)
	}
	for _, sender := range runQuickSet(t) {
		if !slices.Contains(strings.Fields(string(text)), sender) {
			t.Errorf("no run of the quick set sends the command of %s; %s", sender, howToRenew)
		}
	}
}

// renewQuickSet writes the files of the quick set after a whole sweep.
func renewQuickSet(t *testing.T, s *sweep.Sweep) {
	write := func(file, text string) {
		if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	write(quickSetFile, s.QuickSet())
	write(unreachedFile, strings.Join(runQuickSet(t), "\n")+"\n")
}

// runQuickSet returns the places in the engine from which no run has sent a command.
func runQuickSet(t *testing.T) (unreached []string) {
	text, err := os.ReadFile(quickSetFile)
	if err != nil {
		t.Fatal(err)
	}
	cover, err := sweep.ParseQuickSet(string(text))
	if err != nil {
		t.Fatalf("%v; %s", err, howToRenew)
	}
	var stacks stackSet
	trials := explore.TrialsOf(append(knownCases(t), cover...)...)
	for i := range trials {
		trials[i].Bug = &scenarios.Bug{Decorate: func(_ string, inner store.Store) store.Store { return watchedStore{inner, &stacks} }}
	}
	t.Logf("the quick set has %d runs", searchtest.Require(t, explore.Once(trials...)).Runs)

	lines := stacks.lines()
	for _, s := range sendersOfCommands(t) {
		if !slices.ContainsFunc(lines[s.file], func(line int) bool { return s.first <= line && line <= s.last }) {
			unreached = append(unreached, s.name)
		}
	}
	return unreached
}

// stackSet has the top of each stack that has sent a command.
type stackSet struct{ stacks sync.Map }

type stack [8]uintptr

// lines returns the lines that the stacks pass through, by package and file.
func (s *stackSet) lines() map[string][]int {
	lines := map[string][]int{}
	for key := range s.stacks.Range {
		counters := key.(stack)
		for frames, more := runtime.CallersFrames(counters[:]), true; more; {
			var frame runtime.Frame
			frame, more = frames.Next()
			lines[packageAndFile(frame.File)] = append(lines[packageAndFile(frame.File)], frame.Line)
		}
	}
	return lines
}

func packageAndFile(path string) string {
	return filepath.Base(filepath.Dir(path)) + "/" + filepath.Base(path)
}

type watchedStore struct {
	store.Store
	seen *stackSet
}

func (w watchedStore) Run(ctx context.Context, c store.Command) (store.Reply, error) {
	var top stack
	runtime.Callers(framesOfTheStore, top[:])
	if _, known := w.seen.stacks.Load(top); !known {
		w.seen.stacks.Store(top, true)
	}
	return w.Store.Run(ctx, c)
}

func (w watchedStore) InTransaction(ctx context.Context) bool {
	inner, ok := w.Store.(store.Transactional)
	return ok && inner.InTransaction(ctx)
}

func (w watchedStore) Codec() (store.Codec, error) { return store.CodecOf(w.Store) }

// framesOfTheStore is how many frames lie between runtime.Callers and Process.Run.
const framesOfTheStore = 4

// sender is a call by which the engine sends a command.
type sender struct {
	name, file  string
	first, last int // lines
}

// sendersOfCommands finds the calls of Run and FindOne in the engine's source. Each is named by its
// function, and by its number in that.
func sendersOfCommands(t *testing.T) (all []sender) {
	files, _ := filepath.Glob("../engine/internal/*/*.go")
	for _, path := range slices.DeleteFunc(files, func(path string) bool { return strings.HasSuffix(path, "_test.go") }) {
		positions := token.NewFileSet()
		file, err := parser.ParseFile(positions, path, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		function, number := "", 0
		for node := range ast.Preorder(file) {
			if declaration, ok := node.(*ast.FuncDecl); ok {
				function, number = declaration.Name.Name, 0
			}
			if call, ok := node.(*ast.CallExpr); ok && sendsACommand(call) && file.Name.Name != "process" {
				number++
				all = append(all, sender{
					fmt.Sprintf("%s:%s#%d", packageAndFile(path), function, number), packageAndFile(path),
					positions.Position(call.Pos()).Line, positions.Position(call.End()).Line,
				})
			}
		}
	}
	if len(all) == 0 {
		t.Fatal("the engine's source sends no command")
	}
	return all
}

func sendsACommand(call *ast.CallExpr) bool {
	method, ok := call.Fun.(*ast.SelectorExpr)
	return ok && len(call.Args) == 2 && (method.Sel.Name == "Run" || method.Sel.Name == "FindOne")
}
