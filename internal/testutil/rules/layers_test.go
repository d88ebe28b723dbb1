//go:build fencepost_integration

package rules

import (
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"golang.org/x/tools/go/packages"
)

// layers lists the top-level folders, highest first. A package imports its own layer or lower ones.
var layers = [][]string{
	{"cmd", "examples", "tests", module},
	{"internal/testutil", "internal/enginetest/searchtest", "internal/enginetest/commandmutants"},
	{"internal/chaos"},
	{"simtest", "mongotest"},
	{"reports"},
	{"internal/enginetest/explore", "internal/enginetest/sweep", "internal/enginetest/swarm"},
	{"internal/enginetest/savedrun"},
	{"properties", "internal/enginetest/mutants"},
	{"scenarios", "internal/enginetest/calls", "internal/enginetest/regressions"},
	{
		"sim", "internal/mutation", "internal/enginetest/journal", "internal/enginetest/port",
		"internal/enginetest/mongodriver", "internal/enginetest/pgsim", "internal/enginetest/redissim",
	},
	{"internal/backend"},
	{"engine", "internal/protocol", "internal/opsformat", "internal/mongosession", "internal/calltimeout", "internal/enginetest/samplecodec", "internal/enginetest/storetest"},
	{"internal/tables", "internal/stress"},
	{"internal/core/outbound"},
	{"internal/core/runner", "internal/core/diagnose", "internal/core/watchdog"},
	{"internal/core/timeline", "internal/core/finding", "internal/core/history", "internal/core/outcome", "internal/core/window", "internal/core/diskstate", "internal/core/shipped"},
	{"internal/core/search"},
	{"internal/core/world"},
	{"internal/core/journal", "internal/core/runtime", "internal/core/plan", "faults"},
	{"internal/core/text", "internal/core/attribute", "internal/core/unreached", "internal/core/figures", "internal/core/state", "internal/core/budget"},
}

// upward lists the packages whose API needs a higher layer than that of their folder.
var upward = map[string][]string{
	"engine/idempotency/redistest": {"internal/backend"}, // starts the simulated Redis
}

// separate lists, for a folder, the folders that it must not import, directly or not.
var separate = map[string][]string{
	"simtest/servicetest/internal/judge":  {"internal/core/world", "internal/core/journal"},
	"simtest/servicetest/internal/player": {"simtest/servicetest/internal/judge", "simtest/servicetest/internal/rows"},

	// What plans and judges a crash table runs nothing, and the rig knows no queue.
	"internal/chaos/check": {"internal/chaos/rig", "internal/chaos/enginejournal"},
	"internal/chaos/rig":   {"internal/chaos/queue", "internal/chaos/enginejournal"},

	// The core imports no wing.
	"internal/core": {"internal/tables", "internal/stress", "internal/enginetest", "simtest", "engine", "sim"},

	"internal/backend/redis":          {"internal/backend/postgres"},
	"internal/backend/postgres":       {"internal/backend/redis"},
	"internal/backend/mysql":          {"internal/backend/postgres", "internal/backend/redis"},
	"internal/backend/mongo/mongosim": {"internal/backend/mongo/wire", "internal/enginetest/journal", "faults"},
	"engine/internal":                 {"engine/idempotency", "engine/operate", "engine/store/mongostore"},
}

func within(p *packages.Package, root string) bool { return strings.HasPrefix(folder(p)+"/", root+"/") }

func withinAny(p *packages.Package, roots []string) bool {
	return slices.ContainsFunc(roots, func(root string) bool { return within(p, root) })
}

func layerOf(p *packages.Package) int {
	return slices.IndexFunc(layers, func(roots []string) bool { return withinAny(p, roots) })
}

func TestImportsPointDownward(t *testing.T) {
	load(t)
	for _, p := range all {
		if layerOf(p) < 0 {
			t.Errorf("package %s is in no layer", folder(p))
		}
		needed := false
		for path, imported := range p.Imports {
			if strings.HasPrefix(path, module+"/") && layerOf(imported) < layerOf(p) {
				if needed = true; !withinAny(imported, upward[folder(p)]) {
					t.Errorf("%s imports %s, of a higher layer", folder(p), folder(imported))
				}
			}
		}
		if !needed && upward[folder(p)] != nil {
			t.Errorf("%s needs no exception", folder(p))
		}
	}
}

func TestPartsOfTheArchitectureStaySeparate(t *testing.T) {
	load(t)
	for root, others := range separate {
		matched := matching(root + "/...")
		if len(matched) == 0 {
			t.Errorf("no package in %s", root)
		}
		packages.Visit(matched, nil, func(p *packages.Package) {
			if strings.HasPrefix(p.PkgPath, module+"/") && withinAny(p, others) {
				t.Errorf("%s depends on %s", root, folder(p))
			}
		})
	}
}

// The engine's wing builds without the toolkit, and without what serves both products.
func TestTheEnginesWingImportsNoToolkit(t *testing.T) {
	toolkit := regexp.MustCompile(`^` + module + `/(simtest|mongotest|reports|internal/(tables|stress|chaos|core/(history|outcome|window)))\b`)
	for _, arguments := range [][]string{
		{"./engine/...", "./cmd/fencepost", "./sim", "./scenarios", "./properties", "./internal/enginetest/...", "./internal/protocol/..."},
		{"-test", "./properties"}, // which the README has a newcomer run
	} {
		list := exec.Command("go", append([]string{"list", "-deps"}, arguments...)...)
		list.Dir, list.Stderr = "../../..", t.Output()
		out, err := list.Output()
		if err != nil || len(out) == 0 {
			t.Fatalf("go list printed %q: %v", out, err)
		}
		for path := range strings.FieldsSeq(string(out)) {
			if toolkit.MatchString(path) {
				t.Errorf("%v imports %s", arguments, path)
			}
		}
	}
}

// What the core imports is forced on every program under test.
func TestTheCoreImportsOnlyTheStandardLibrary(t *testing.T) {
	allowed := regexp.MustCompile(`^` + module + `/(internal/(core/|tables/|stress$)|faults$|simtest$|simtest/internal/plugin$)`)
	for _, system := range []string{"linux", "darwin", "windows"} {
		for _, arguments := range [][]string{{"./internal/core/..."}, {"./simtest"}} {
			list := exec.Command("go", append([]string{"list", "-deps", "-f={{if not .Standard}}{{.ImportPath}}{{end}}"}, arguments...)...)
			list.Dir, list.Env = "../../..", append(os.Environ(), "GOOS="+system)
			out, err := list.CombinedOutput()
			if err != nil || len(out) == 0 {
				t.Fatalf("%v: %s", err, out)
			}
			for path := range strings.FieldsSeq(string(out)) {
				if !allowed.MatchString(path) {
					t.Errorf("on %s, %v imports %s", system, arguments, path)
				}
			}
		}
	}
}

// A test pays for compiling the engine and MongoDB's driver only if it imports simmongo.
func TestOnlySimmongoBringsTheEngineAndMongoDB(t *testing.T) {
	load(t)
	engineWing := []string{"engine", "sim", "properties", "scenarios", "explore", "reports"}
	for _, root := range matching("simtest/...") {
		if withinAny(root, []string{"simtest/simmongo", "simtest/mongov1"}) {
			continue
		}
		packages.Visit([]*packages.Package{root}, nil, func(p *packages.Package) {
			if strings.HasPrefix(p.PkgPath, "go.mongodb.org/") || strings.HasPrefix(p.PkgPath, module+"/") && withinAny(p, engineWing) {
				t.Errorf("%s depends on %s", folder(root), p.PkgPath)
			}
		})
	}
}

// The layers alone would let the engine import the core.
func TestTheEngineImportsNothingOfTheHarness(t *testing.T) {
	load(t)
	for _, p := range matching("engine/...") {
		for _, imported := range p.Imports {
			if withinAny(imported, []string{"internal/core", "faults"}) && !within(imported, "internal/core/text") && upward[folder(p)] == nil {
				t.Errorf("%s imports %s", folder(p), folder(imported))
			}
		}
	}
}

// Only once, which classifies errors by their gRPC code, and grpcidem need gRPC. A guard of events
// gets protobuf with the engine, which stores messages in their wire format.
func TestOtherGuardsLinkNoGRPCAndProtobufOnlyWithTheEngine(t *testing.T) {
	wantNoImport(t, "google.golang.org/", "", "httpidem", "redisstore", "lease")
	wantNoImport(t, "google.golang.org/g", "engineidem", "enginemongo", "enginepg", "mongoclaims") // grpc and genproto
}

func wantNoImport(t *testing.T, prefix string, guards ...string) {
	arguments := []string{"list", "-deps"}
	for _, name := range guards {
		arguments = append(arguments, "./engine/idempotency/"+name)
	}
	list := exec.Command("go", arguments...)
	list.Dir, list.Stderr = "../../..", t.Output()
	out, err := list.Output()
	if err != nil || len(out) == 0 {
		t.Fatalf("go list printed %q: %v", out, err)
	}
	for path := range strings.FieldsSeq(string(out)) {
		if strings.HasPrefix(path, prefix) {
			t.Errorf("a guard links %s", path)
		}
	}
}

// A user's go mod tidy loads what the user's packages import, under every build tag, and then what
// the tests of all those import. It fails if the user has pinned a version that lacks one package.
func TestTidyingNeedsOnlyPackagesThatOldVersionsHave(t *testing.T) {
	pinned := regexp.MustCompile(`^(go\.opentelemetry\.io|google\.golang\.org|github\.com/testcontainers)/`)
	old := []string{ // in OpenTelemetry 0.20 and gRPC 1.26; .ci/users tries both
		"go.opentelemetry.io/otel/attribute", "go.opentelemetry.io/otel/codes", "go.opentelemetry.io/otel/metric",
		"go.opentelemetry.io/otel/propagation", "go.opentelemetry.io/otel/trace",
		"google.golang.org/genproto/googleapis/rpc/status", "google.golang.org/grpc/codes", "google.golang.org/grpc/status",
		"google.golang.org/grpc", "google.golang.org/grpc/test/bufconn", "google.golang.org/protobuf/proto",
		// These are in every version that has proto.
		"google.golang.org/protobuf/reflect/protoregistry", "google.golang.org/protobuf/runtime/protoiface",
		"google.golang.org/protobuf/runtime/protoimpl",
		"google.golang.org/protobuf/reflect/protoreflect", "google.golang.org/protobuf/encoding/protowire",
	}
	const name = `{{if and .Module .Module.Main}}{{.ImportPath}}{{end}}`
	const imports = `{{if and .Module .Module.Main}}{{range .Imports}}{{$.ImportPath}} imports {{.}}{{"\n"}}{{end}}{{end}}`
	list := func(arguments ...string) string {
		command := exec.Command("go", append([]string{"list", "-deps"}, arguments...)...)
		command.Dir, command.Stderr = "../../..", t.Output()
		out, err := command.Output()
		if err != nil || len(out) == 0 {
			t.Fatalf("go list printed %q: %v", out, err)
		}
		return string(out)
	}
	reached := strings.Fields(list("-f", name, "./simtest/...", "./mongotest"))
	for line := range strings.Lines(list(append([]string{"-test", "-f", imports}, reached...)...)) {
		line = strings.TrimSpace(line)
		if _, path, _ := strings.Cut(line, " imports "); pinned.MatchString(path) && !slices.Contains(old, path) {
			t.Error(line)
		}
	}
}
