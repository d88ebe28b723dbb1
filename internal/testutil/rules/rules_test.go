// Package rules holds the rules of this project that a compiler does not check: which packages may
// import which, and what code that must be deterministic may not use.
package rules

import (
	"fmt"
	"go/ast"
	"go/token"
	"go/types"
	"slices"
	"strings"
	"testing"

	"go.uber.org/goleak"
	"golang.org/x/tools/go/packages"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const module = "github.com/fencepost-sim/fencepost"

// model holds the layers of the MongoDB query language.
const model = "sim/mongosim/internal/"

// deterministic are the packages whose code may be run by the simulator: everything that they want
// of the machine, they ask their Host for.
var deterministic = []string{
	model + "mongoerr", model + "bsonval", model + "expr", model + "matcher", model + "agg", model + "updates",
	"engine", "engine/store", "engine/internal/discovery", "engine/internal/control", "engine/operate",
	"engine/idempotency", "engine/idempotency/claims", "engine/idempotency/once", "engine/idempotency/engineidem", "engine/idempotency/enginepg", "engine/idempotency/internal/framed", "engine/idempotency/record", "engine/idempotency/redisport", "engine/idempotency/lease", "engine/idempotency/pgport", "engine/idempotency/durable",
	"faults", "sim", "sim/internal/port", "sim/journal", "sim/mongosim", "sim/redissim", "sim/redissim/crashes", "sim/redissim/holes", "sim/pgsim",
	"scenarios", "properties", "properties/mutants", "internal/runtime/digest", "internal/protocol/document", "internal/protocol/observe", "internal/runtime/panicked", "internal/protocol",
}

// forbidden names what reads a clock, waits, draws, or runs beside others. A whole package is
// forbidden by ".".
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
	"os", "os/", "net", "net/", "syscall", "golang.org/x/sys/", "runtime/", "testing/", "go.mongodb.org/mongo-driver/v2/mongo", "go.mongodb.org/mongo-driver/v2/mongo/",
	"go.mongodb.org/mongo-driver/v2/x/",
}

// exceptions are places that are allowed what the rules forbid, each with its reason.
var exceptions = map[string]string{
	"sim/journal/memory.go: use of sync.Pool":                       "memory for events, every one of which is written before it is read",
	"sim/journal/memory.go: use of sync.Get":                        "the same",
	"sim/journal/memory.go: use of sync.Put":                        "the same",
	"sim/mongosim/prepared.go: use of sync.Pool":                    "compiled commands, which are the same for everybody",
	"sim/mongosim/prepared.go: use of sync.Get":                     "the same",
	"sim/mongosim/prepared.go: use of sync.Put":                     "the same",
	"sim/journal/state.go: map range":                               "the names are sorted before they are returned",
	"scenarios/text.go: map range":                                  "fills another map, whose encoding is sorted",
	"engine/idempotency/durable/pgx.go: use of context.WithTimeout": "the adapter on the driver, in whose place the simulator has pgsim; it bounds ROLLBACK on a connection",
	"sim/mongosim/internal/matcher/filter.go: map range":            "looks a value up; no two entries have the same",
	"sim/mongosim/internal/expr/functions.go: map range":            "gives each entry its own name, before main",
	"properties/guards.go: map range":                               "changes each entry by itself",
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
	mode := packages.NeedName | packages.NeedFiles | packages.NeedSyntax | packages.NeedTypes | packages.NeedTypesInfo | packages.NeedImports | packages.NeedModule
	loaded, err := packages.Load(&packages.Config{Mode: mode, Dir: "../../.."}, "./...", "./internal/testutil/rules/testdata/broken")
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range loaded {
		for _, problem := range p.Errors {
			t.Fatalf("%s: %v", p.PkgPath, problem)
		}
		if p.Name == "broken" {
			broken = p
		} else {
			all = append(all, p)
		}
	}
}

func TestDeterministicCodeAsksItsHostForEverything(t *testing.T) {
	load(t)
	checked := 0
	for _, p := range all {
		path := strings.TrimPrefix(strings.TrimPrefix(p.PkgPath, module), "/")
		if !slices.Contains(deterministic, path) {
			continue
		}
		checked++
		for _, breach := range breaches(p, path) {
			if exceptions[breach.what()] == "" {
				t.Errorf("%s: %s", p.Fset.Position(breach.at), breach.text)
			}
		}
	}
	if checked != len(deterministic) {
		t.Errorf("%d of %d packages were found: %v", checked, len(deterministic), deterministic)
	}
}

func TestEveryRuleCanBeBroken(t *testing.T) {
	load(t)
	var found []string
	for _, breach := range breaches(broken, "broken") {
		found = append(found, breach.text)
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

type breach struct {
	at   token.Pos
	file string
	text string
}

func (b breach) what() string { return b.file + ": " + b.text }

func breaches(p *packages.Package, path string) (found []breach) {
	for _, file := range p.Syntax {
		name := p.Fset.Position(file.Pos()).Filename
		name = path + "/" + name[strings.LastIndexByte(name, '/')+1:]
		add := func(node ast.Node, format string, values ...any) {
			found = append(found, breach{node.Pos(), name, fmt.Sprintf(format, values...)})
		}
		for _, imported := range file.Imports {
			if isOffLimits(strings.Trim(imported.Path.Value, `"`)) {
				add(imported, "import of %s", imported.Path.Value)
			}
		}
		sorted := map[ast.Expr]bool{}
		ast.Inspect(file, func(node ast.Node) bool {
			switch n := node.(type) {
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

// layers say what a package of ours may import of ours. What is in internal/ may be imported by
// all, but by the engine only as listed: it carries nothing of the harness.
var layers = map[string][]string{
	"engine":                                 {"engine/host", "engine/store", "engine/internal/control", "engine/internal/discovery", "internal/protocol/document", "internal/protocol/observe", "internal/protocol"},
	"engine/internal/discovery":              {},
	"engine/host":                            {},
	"engine/idempotency":                     {"engine", "engine/idempotency/internal/annex", "engine/host", "engine/idempotency/claims", "engine/idempotency/internal/framed"},
	"engine/idempotency/claims":              {},
	"engine/idempotency/internal/framed":     {},
	"engine/idempotency/internal/annex":      {},
	"engine/idempotency/enginemongo":         {"engine", "engine/host", "engine/idempotency", "engine/idempotency/internal/majority"},
	"engine/idempotency/mongoclaims":         {"engine/idempotency", "engine/idempotency/claims", "engine/idempotency/record", "engine/idempotency/internal/majority"},
	"engine/idempotency/internal/majority":   {"engine/idempotency"},
	"internal/testutil/testmongo":            {"mongotest"},
	"engine/idempotency/internal/released":   {},
	"engine/idempotency/once":                {"engine/idempotency"},
	"engine/idempotency/engineidem":          {"engine", "engine/idempotency", "engine/idempotency/once"},
	"engine/idempotency/record":              {"engine/idempotency/claims"},
	"engine/idempotency/idemtest":            {"engine/idempotency", "engine/idempotency/claims", "engine/idempotency/record"},
	"engine/idempotency/redisport":           {"engine/idempotency", "engine/idempotency/claims", "engine/idempotency/record"},
	"engine/idempotency/redisport/goredis":   {"engine/idempotency", "engine/idempotency/redisport"},
	"engine/idempotency/redisstore":          {"engine/idempotency", "engine/idempotency/redisport", "engine/idempotency/redisport/goredis"},
	"engine/idempotency/lease":               {"engine/host", "engine/idempotency", "engine/idempotency/claims", "engine/idempotency/redisport", "engine/idempotency/redisport/goredis"},
	"engine/idempotency/httpidem":            {"engine/host", "engine/idempotency", "engine/idempotency/claims", "engine/idempotency/internal/pace"},
	"engine/idempotency/grpcidem":            {"engine/idempotency/internal/annex", "engine/idempotency", "engine/idempotency/claims", "engine/idempotency/once", "engine/idempotency/internal/pace"},
	"engine/idempotency/internal/pace":       {"engine/idempotency"},
	"engine/idempotency/metrics":             {"engine/idempotency"},
	"engine/idempotency/redistest":           {},
	"engine/idempotency/pgport":              {},
	"engine/idempotency/enginepg":            {"engine", "engine/idempotency", "engine/idempotency/durable", "engine/idempotency/pgport"},
	"engine/idempotency/durable":             {"engine", "engine/host", "engine/idempotency", "engine/idempotency/pgport"},
	"engine/idempotency/durable/pgtest":      {"engine/host", "engine/idempotency", "engine/idempotency/durable", "engine/idempotency/pgport"},
	"sim/pgsim":                              {"engine/host", "engine/idempotency/pgport"},
	"engine/idempotency/worker":              {"engine/idempotency/lease"},
	"engine/idempotency/internal/testserver": {},
	"engine/idempotency/internal/testguard":  {"engine/host", "engine/idempotency", "engine/idempotency/claims", "engine/idempotency/idemtest", "engine/idempotency/once"},
	"sim/redissim":                           {"engine/idempotency/claims", "engine/idempotency/record", "engine/idempotency/redisport"},
	"engine/store":                           {},
	"engine/store/mongostore":                {"engine/store"},
	"engine/store/storetest":                 {"engine/store"},
	"internal/protocol/document":             {},
	"internal/mutation/rewrite":              {},
	"internal/runtime/bubble":                {},
	"internal/runtime/coroutine":             {},
	"internal/backend/container":             {},
	"internal/runtime/digest":                {},
	"internal/testutil/documented":           {},
	"internal/runtime/gcpolicy":              {},
	"internal/testutil/golden":               {},
	"internal/faultspec":                     {},
	"cmd/simrun/internal/mutate/operators":   {},
	"internal/runtime/panicked":              {},
	"internal/protocol":                      {"engine/store"},
	"internal/protocol/observe":              {},
	"faults":                                 {},
	"sim/journal":                            {"faults"},
	"sim/mongosim":                           {"engine/store", model + "mongoerr", model + "bsonval", model + "expr", model + "matcher", model + "agg", model + "updates"},
	model + "mongoerr":                       {"engine/store"},
	model + "bsonval":                        {"engine/store", model + "mongoerr"},
	model + "expr":                           {"engine/store", model + "mongoerr", model + "bsonval"},
	model + "matcher":                        {model + "mongoerr", model + "bsonval", model + "expr"},
	model + "agg":                            {model + "mongoerr", model + "bsonval", model + "expr", model + "matcher"},
	model + "updates":                        {model + "mongoerr", model + "bsonval", model + "expr", model + "matcher", model + "agg"},
	"sim/redissim/crashes":                   {"engine/host", "engine/idempotency", "engine/idempotency/once", "engine/idempotency/record", "engine/idempotency/redisport", "sim/redissim", "sim/redissim/holes"},
	"sim/redissim/holes":                     {"engine/idempotency/record", "engine/idempotency/redisport", "sim/redissim"},
	"sim/wire":                               {"faults", "sim/internal/rawbson", "engine/store", "sim/mongosim"},
	"sim/internal/port":                      {"faults", "engine/store", "sim/mongosim"},
	"sim": {"engine", "engine/host", "engine/store", "faults", "sim/internal/port", "sim/journal", "sim/mongosim",
		"engine/idempotency", "engine/idempotency/claims", "engine/idempotency/once", "engine/idempotency/engineidem", "engine/idempotency/enginepg", "engine/idempotency/internal/framed", "engine/idempotency/record", "engine/idempotency/redisport", "engine/idempotency/pgport", "sim/redissim", "sim/pgsim"},
	"sim/mongodriver": {"faults", "engine/store", "engine/store/mongostore", "sim", "sim/internal/port", "sim/mongosim", "sim/wire"},
	"scenarios": {"engine/idempotency/enginemongo", "sim/mongodriver", "engine", "engine/store", "faults", "sim", "sim/journal",
		"engine/idempotency", "engine/idempotency/engineidem", "engine/idempotency/enginepg", "engine/idempotency/durable", "engine/idempotency/redisport", "engine/idempotency/pgport", "sim/redissim", "sim/pgsim"},
	"scenarios/museum": {"faults", "sim/journal", "simtest"},
	"properties":       {"engine", "engine/store", "faults", "scenarios", "sim", "sim/journal", "engine/idempotency"},
	"properties/mutants": {"engine", "engine/store", "faults", "properties", "scenarios", "sim",
		"engine/idempotency", "engine/idempotency/claims", "engine/idempotency/once", "engine/idempotency/pgport", "engine/idempotency/redisport", "sim/pgsim", "sim/redissim", "sim/redissim/holes"},
	"properties/mutants/planting": {"properties/mutants", "scenarios"},
	"chaos":                       {"engine", "engine/host", "engine/store", "engine/store/mongostore", "faults", "scenarios", "sim", "sim/journal", "sim/wire"},
	"explore":                     {"engine", "engine/store", "faults", "properties", "scenarios", "sim", "sim/journal"},
	"explore/trials":              {"engine", "explore", "faults", "properties/mutants", "reports", "scenarios", "scenarios/regressions", "sim/journal"},
	"scenarios/regressions":       {},
	"mongotest":                   {"sim/dumps", "sim/mongosim", "sim/wire"},
	"sim/internal/rawbson":        {},
	"sim/internal/memorycap":      {},
	"sim/internal/fidelity":       {},
	"sim/dumps":                   {"sim/internal/rawbson", "engine/store", "sim/mongosim", "sim/wire"},
	"simtest":                     {"engine", "engine/store", "explore", "faults", "properties", "reports", "scenarios", "sim", "sim/journal", "sim/mongodriver"},
	"simtest/connect":             {},
	"simtest/mongov1":             {"sim/mongodriver", "simtest"},
	"reports":                     {"engine", "explore", "faults", "properties", "scenarios", "sim", "sim/journal"},

	"engine/internal/control":        {"engine/store"},
	"engine/operate":                 {"engine/host", "engine/internal/control", "engine/store"},
	"engine/operate/console":         {"engine/operate"},
	"internal/backend":               {"faults"},
	"internal/backend/postgres":      {"faults"},
	"internal/backend/redis":         {"faults"},
	"cmd/simrun/internal/campaign":   {"explore", "faults", "properties", "properties/mutants", "properties/mutants/planting", "reports", "scenarios", "scenarios/museum", "sim/journal"},
	"cmd/simrun/internal/chaosrun":   {"chaos", "faults", "properties", "reports", "scenarios", "sim/journal"},
	"internal/backend/child":         {},
	"cmd/simrun/internal/gate":       {"explore", "properties/mutants", "properties/mutants/planting", "reports", "scenarios", "simtest"},
	"internal/opsformat":             {"engine/operate"},
	"reports/internal/journalfile":   {"faults", "sim/journal"},
	"internal/backend/localmongo":    {},
	"cmd/simrun/internal/mutate":     {"explore", "explore/trials", "properties"},
	"internal/testutil/outage":       {"engine", "engine/operate", "engine/store"},
	"internal/runtime/overlay":       {},
	"internal/runtime/overlay/hooks": {},
	"internal/text/redact":           {},
	"internal/search":                {"faults", "sim/journal"},
	"internal/text/shell":            {},
	"internal/runtime/simos":         {},
	"cmd/simrun/internal/terminal":   {},
	"internal/text/textfile":         {},
	"internal/testutil/twins":        {"explore", "simtest", "simtest/simpostgres"},
	"reports/internal/sample":        {"properties/mutants", "scenarios"},
	"scenarios/everyday":             {},
	"scenarios/stores":               {},
	"simtest/simpostgres":            {"simtest"},
	"simtest/simredis":               {"simtest"},
}

func TestImportsPointOneWay(t *testing.T) {
	load(t)
	for _, p := range all {
		path := strings.TrimPrefix(strings.TrimPrefix(p.PkgPath, module), "/")
		allowed, known := layers[path]
		if path == "internal/testutil/rules" || strings.HasPrefix(path, "cmd/") || strings.HasPrefix(path, "examples/") {
			continue // the top: may import anything
		}
		if !known {
			t.Errorf("package %s is not in the table of layers", path)
			continue
		}
		for imported := range p.Imports {
			ours, is := strings.CutPrefix(imported, module+"/")
			everybodys := strings.HasPrefix(ours, "internal/") && path != "engine"
			if is && !everybodys && !slices.Contains(allowed, ours) {
				t.Errorf("%s imports %s; allowed: %v", path, ours, allowed)
			}
		}
	}
}
