//go:build fencepost_integration

// Package rules holds the rules of this project that a compiler does not check: which packages may
// import which, and what code that must be deterministic may not use.
package rules

import (
	"fmt"
	"go/ast"
	"go/token"
	"go/types"
	"maps"
	"slices"
	"strings"
	"testing"

	"golang.org/x/tools/go/packages"
)

const module = "github.com/fencepost-sim/fencepost"

// deterministic are the packages that run on the simulator's own scheduler. They get time, tasks
// and random numbers from their host. A trailing "/..." includes the packages below.
var deterministic = []string{
	"engine", "engine/store", "engine/internal/...", "engine/operate",
	"engine/idempotency", "engine/idempotency/claims", "engine/idempotency/durable", "engine/idempotency/engineidem",
	"engine/idempotency/enginepg", "engine/idempotency/lease", "engine/idempotency/once",
	"engine/idempotency/durable/pgconsumer",
	"faults", "sim", "internal/enginetest/port", "internal/enginetest/journal", "internal/backend/mongo/mongosim/...", "internal/enginetest/redissim/...", "internal/enginetest/pgsim",
	"scenarios", "internal/enginetest/calls", "properties/internal/invariant", "properties/guards", "internal/enginetest/mutants", "internal/core/world", "internal/core/journal",
	"internal/protocol/...", "internal/core/runtime/digest", "internal/core/runtime/panicked",
}

// forbidden lists what reads a clock, waits, is random, or runs concurrently. "." forbids a whole
// package.
var forbidden = map[string][]string{
	"time":                   {"Now", "Since", "Until", "Sleep", "After", "AfterFunc", "NewTimer", "NewTicker", "Tick"},
	"context":                {"WithTimeout", "WithTimeoutCause", "WithDeadline", "WithDeadlineCause", "AfterFunc"},
	"sync":                   {"."},
	"sync/atomic":            {"."},
	"math/rand":              {"."},
	"math/rand/v2":           {"."},
	"crypto/rand":            {"."},
	"github.com/google/uuid": {"."},
	"hash/maphash":           {"."},
	// in no order; allowed where the result is sorted at once
	"maps": {"Keys", "Values", "All"},
}

// offLimits are packages that deterministic code may not import at all: they reach the machine, or
// the database past the port. A trailing slash takes in what is below.
var offLimits = []string{
	"os", "os/", "net", "net/", "syscall", "golang.org/x/sys/", "runtime/", "testing/",
	"go.mongodb.org/mongo-driver/v2/mongo", "go.mongodb.org/mongo-driver/v2/mongo/", "go.mongodb.org/mongo-driver/v2/x/",
}

// exceptions are keyed by package and declaration, so that they survive the renaming of a file.
var exceptions = map[string]string{
	"engine/idempotency/durable Rollback: use of context.WithTimeout": "the pgx adapter, which pgsim replaces",
	"engine/idempotency/durable idleLimit: use of time.Until":         "the same",

	"internal/core/world File: use of time.Sleep":     "on a goroutine of the user's, in virtual time",
	"internal/core/world flush: use of time.Sleep":    "the same",
	"internal/core/world TimesOut: use of time.Until": "only in a bubble, whose time is virtual",

	"engine/internal/attempt type: use of sync.Mutex":    "for a handler's own goroutines; no holder yields the turn",
	"engine/internal/attempt locked: use of sync.Lock":   "the same",
	"engine/internal/attempt locked: use of sync.Unlock": "the same",

	"engine/internal/payload var: use of sync.Map":            "caches what a type declares, which is the same in every run",
	"engine/internal/payload type: use of sync.Map":           "the same",
	"engine/internal/payload New: use of sync.Map":            "the same",
	"engine/internal/payload cached: use of sync.Map":         "the same",
	"engine/internal/payload cached: use of sync.Load":        "the same",
	"engine/internal/payload cached: use of sync.LoadOrStore": "the same",

	"scenarios isFinished: map range":                    "checks that every entry holds",
	"properties/internal/invariant driftOver: map range": "takes the maximum",

	"internal/core/journal var: use of sync.Pool":                  "every pooled event is written before it is read",
	"internal/core/journal memory: use of sync.Get":                "the same",
	"internal/core/journal Recycle: use of sync.Put":               "the same",
	"internal/backend/mongo/mongosim var: use of sync.Pool":        "compiled commands are the same in every run",
	"internal/backend/mongo/mongosim preparedFor: use of sync.Get": "the same",
	"internal/backend/mongo/mongosim Recycle: use of sync.Put":     "the same",

	"internal/enginetest/journal Collections: map range":            "the names are sorted before they are returned",
	"internal/backend/mongo/mongosim/internal/expr init: map range": "updates each entry independently",
	"properties/guards stopReleasing: map range":                    "the same",
	"properties/guards endEnclosingClaims: map range":               "the same",
	"engine/internal/payload foundIn: map range":                    "counts",
	"scenarios withoutZeros: map range":                             "fills another map, whose encoding is sorted",
}

// all are the packages of the module, and broken is one that breaks each rule once.
var (
	all    []*packages.Package
	broken *packages.Package
)

// load loads all packages, once.
func load(t *testing.T) {
	t.Helper()
	if all != nil {
		return
	}
	mode := packages.NeedName | packages.NeedFiles | packages.NeedSyntax | packages.NeedTypes |
		packages.NeedTypesInfo | packages.NeedImports | packages.NeedModule
	loaded, err := packages.Load(&packages.Config{Mode: mode, Dir: "../../.."}, "./...", "./internal/testutil/rules/testdata/broken")
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range loaded {
		for _, problem := range p.Errors {
			t.Fatalf("%s: %v", p.PkgPath, problem)
		}
	}
	for _, p := range loaded {
		if p.Name == "broken" {
			broken = p
		} else {
			all = append(all, p)
		}
	}
}

func TestDeterministicCodeUsesOnlyItsHost(t *testing.T) {
	load(t)
	unused := maps.Clone(exceptions)
	for _, pattern := range deterministic {
		matched := matching(pattern)
		if len(matched) == 0 {
			t.Errorf("no package matches %s", pattern)
		}
		for _, p := range matched {
			for _, v := range violations(p) {
				key := folder(p) + " " + v.declaration + ": " + v.text
				if delete(unused, key); exceptions[key] == "" {
					t.Errorf("%s: %s", p.Fset.Position(v.at), key)
				}
			}
		}
	}
	for key := range unused {
		t.Errorf("stale exception: %s", key)
	}
}

func folder(p *packages.Package) string { return strings.TrimPrefix(p.PkgPath, module+"/") }

func matching(pattern string) []*packages.Package {
	root, tree := strings.CutSuffix(pattern, "/...")
	return slices.DeleteFunc(slices.Clone(all), func(p *packages.Package) bool {
		return folder(p) != root && !(tree && within(p, root))
	})
}

func TestEveryRuleCanBeBroken(t *testing.T) {
	load(t)
	var found []string
	for _, v := range violations(broken) {
		found = append(found, v.text)
	}
	want := []string{
		`import of "os"`, `import of "go.mongodb.org/mongo-driver/v2/mongo"`,
		"use of sync.Mutex", "use of github.com/google/uuid.NewString", "use of time.Now", "use of math/rand/v2.Int",
		"go statement", "map range", "use of maps.Keys", "channel", "select", "channel",
	}
	slices.Sort(found)
	slices.Sort(want)
	if !slices.Equal(found, want) {
		t.Errorf("found %q\nwant  %q", found, want)
	}
}

type violation struct {
	at                token.Pos
	declaration, text string
}

func violations(p *packages.Package) (found []violation) {
	for _, file := range p.Syntax {
		declaration := ""
		add := func(node ast.Node, format string, values ...any) {
			found = append(found, violation{node.Pos(), declaration, fmt.Sprintf(format, values...)})
		}
		for _, imported := range file.Imports {
			if isOffLimits(strings.Trim(imported.Path.Value, `"`)) {
				add(imported, "import of %s", imported.Path.Value)
			}
		}
		sorted := map[ast.Expr]bool{}
		ast.Inspect(file, func(node ast.Node) bool {
			switch n := node.(type) {
			case *ast.FuncDecl:
				declaration = n.Name.Name
			case *ast.GenDecl:
				if slices.Contains(file.Decls, ast.Decl(n)) {
					declaration = n.Tok.String()
				}
			case *ast.CallExpr:
				if isSort(p, n.Fun) {
					sorted[n.Args[0]] = true
				}
				if selector, ok := n.Fun.(*ast.SelectorExpr); ok && sorted[n] {
					sorted[selector] = true
				}
			case *ast.GoStmt:
				add(n, "go statement")
			case *ast.SelectStmt:
				add(n, "select")
			case *ast.ChanType, *ast.SendStmt:
				add(n, "channel")
			case *ast.RangeStmt:
				if _, isMap := p.TypesInfo.TypeOf(n.X).Underlying().(*types.Map); isMap {
					add(n, "map range")
				}
			case *ast.SelectorExpr:
				if object := p.TypesInfo.Uses[n.Sel]; object != nil && object.Pkg() != nil && isForbidden(object) && !sorted[n] {
					add(n, "use of %s.%s", object.Pkg().Path(), object.Name())
				}
			}
			return true
		})
	}
	return found
}

func isOffLimits(path string) bool {
	return slices.ContainsFunc(offLimits, func(limit string) bool {
		return path == limit || strings.HasSuffix(limit, "/") && strings.HasPrefix(path, limit)
	})
}

// isSort tells whether the function collects a sequence in order.
func isSort(p *packages.Package, function ast.Expr) bool {
	selector, ok := function.(*ast.SelectorExpr)
	if !ok {
		return false
	}
	object := p.TypesInfo.Uses[selector.Sel]
	return object != nil && object.Pkg() != nil && object.Pkg().Path() == "slices" && strings.HasPrefix(object.Name(), "Sorted")
}

func isForbidden(object types.Object) bool {
	names := forbidden[object.Pkg().Path()]
	if slices.Contains(names, ".") {
		return true
	}
	function, ok := object.(*types.Func)
	return ok && function.Signature().Recv() == nil && slices.Contains(names, object.Name())
}
