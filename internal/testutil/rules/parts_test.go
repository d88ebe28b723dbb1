package rules

import (
	"slices"
	"strings"
	"testing"

	"golang.org/x/tools/go/packages"
)

// separate lists, for a folder, the folders that it must not import, directly or not.
var separate = map[string][]string{
	"internal/search":          {"engine", "scenarios", "properties", "explore"},
	"internal/runtime/overlay": {"engine", "sim", "faults"},
	"faults":                   {"engine", "sim"},
	"sim":                      {"scenarios", "properties", "explore", "reports", "simtest"},
	"sim/mongosim/internal":    {"sim/wire", "sim/journal", "faults"},
	"engine/operate":           {"sim", "faults", "internal/runtime/simos"},
	"cmd/fencepost":            {"sim", "faults", "internal/runtime/simos"},
}

func within(p *packages.Package, folder string) bool {
	return strings.HasPrefix(p.PkgPath+"/", module+"/"+folder+"/")
}

func TestPartsOfTheArchitectureStaySeparate(t *testing.T) {
	load(t)
	for folder, others := range separate {
		roots := slices.DeleteFunc(slices.Clone(all), func(p *packages.Package) bool {
			return !within(p, folder) || within(p, "cmd/fencepost/demo") // which runs on the model
		})
		if len(roots) == 0 {
			t.Errorf("no package in %s", folder)
		}
		packages.Visit(roots, nil, func(p *packages.Package) {
			if slices.ContainsFunc(others, func(other string) bool { return within(p, other) }) {
				t.Errorf("%s depends on %s", folder, p.PkgPath)
			}
		})
	}
}
