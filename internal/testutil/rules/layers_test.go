package rules

import (
	"slices"
	"strings"
	"testing"

	"golang.org/x/tools/go/packages"
)

// layers lists the top-level folders, highest first. A package imports its own layer or lower ones.
var layers = [][]string{
	{"cmd", "examples"},
	{"internal/testutil"},
	{"simtest", "mongotest", "chaos"},
	{"reports"},
	{"explore"},
	{"properties"},
	{"scenarios"},
	{"internal/core/search", "internal/mutation", "internal/core/timeline"},
	{"sim"},
	{"internal/backend", "internal/core/runtime", "internal/core/world", "internal/core/plan/injection"},
	{"faults", "internal/core/plan/faultspec", "internal/core/plan/operation"},
	{"engine", "internal/protocol", "internal/opsformat", "internal/mongosession"},
	{"internal/core/text", "internal/core/attribute", "internal/samplecodec"},
}

// upward lists the released packages whose API needs a higher layer than that of their folder.
var upward = map[string][]string{
	"engine/idempotency/redistest": {"internal/backend", "internal/core/runtime", "internal/core/world"}, // starts the simulated Redis
	"explore/trials":               {"reports"},                                                          // reads saved runs
	"scenarios/museum":             {"simtest"},                                                          // exhibits are simtest worlds
	"sim/redissim/crashes":         {"internal/core/search"},
}

// separate lists, for a folder, the folders that it must not import, directly or not.
var separate = map[string][]string{
	"internal/core/search":      {"engine", "scenarios", "properties", "explore", "sim/mongosim", "internal/backend/redis", "internal/backend/postgres"},
	"internal/backend/redis":    {"internal/backend/postgres"},
	"internal/backend/postgres": {"internal/backend/redis"},
	"internal/core/runtime":     {"engine"},
	"faults":                    {"engine"},
	"sim/mongosim":              {"sim/wire", "sim/journal", "faults"},
	"engine/internal":           {"engine/idempotency", "engine/operate", "engine/store/mongostore"},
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
