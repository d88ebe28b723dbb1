package mutate

import (
	"cmp"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/tools/go/packages"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/mutate/operators"
)

// A unit is a package with those in its internal folder. These are often tested through its API, so
// they share its tests, and one build of them.

// unitOf returns the package whose unit p belongs to.
func unitOf(p operators.Package) operators.Package {
	folder, inside, is := strings.Cut(p.Folder, "/internal/")
	if !is {
		return p
	}
	return operators.Package{Path: strings.TrimSuffix(p.Path, "/internal/"+inside), Folder: folder}
}

// byUnit splits the mutants by unit. Packages without mutants are left out.
func byUnit(source *operators.Source) (units []*operators.Source) {
	mutated := func(p operators.Package) bool {
		return slices.ContainsFunc(source.Mutants, func(m operators.Mutant) bool { return path.Dir(m.File) == p.Folder })
	}
	seen := map[operators.Package]bool{}
	for _, p := range source.Packages {
		if unit := unitOf(p); mutated(p) && !seen[unit] {
			seen[unit] = true
			units = append(units, source.Only(func(other operators.Package) bool { return unitOf(other) == unit && mutated(other) }))
		}
	}
	return units
}

// testPackages returns the packages whose tests run on the mutants of a unit.
func testPackages(unit *operators.Source) (selected []operators.Package, err error) {
	const mode = packages.NeedName | packages.NeedFiles | packages.NeedImports | packages.NeedForTest
	loaded, err := packages.Load(&packages.Config{Mode: mode, Dir: unit.Root, Tests: true}, "./...")
	if err != nil {
		return nil, err
	}
	for _, tested := range append(slices.Clone(unit.Packages), unitOf(unit.Packages[0])) {
		for _, p := range nearestTests(loaded, unit.Root, tested) {
			if !slices.Contains(selected, p) { // a package can have tests inside and outside
				selected = append(selected, p)
			}
		}
	}
	return selected, nil
}

// nearestTests returns the package and its importers in the parent and child folders, if they have
// tests. Without any, it returns the importers among the siblings, or else all importers.
func nearestTests(loaded []*packages.Package, root string, tested operators.Package) []operators.Package {
	importing := map[string]bool{} // external tests count as their package's
	for _, p := range loaded {
		if p.Imports[tested.Path] != nil {
			importing[cmp.Or(p.ForTest, p.PkgPath)] = true
		}
	}
	above := path.Dir(tested.Folder)
	var nearest, neighbours, others []operators.Package
	for _, p := range loaded {
		if p.ForTest == "" || !slices.ContainsFunc(p.GoFiles, isTest) {
			continue
		}
		pkg := operators.Package{Path: p.ForTest}
		if folder, err := filepath.Rel(root, p.Dir); err == nil {
			pkg.Folder = filepath.ToSlash(folder)
		}
		imports := importing[pkg.Path]
		switch {
		case pkg.Path == tested.Path, imports && (pkg.Folder == above || path.Dir(pkg.Folder) == tested.Folder):
			nearest = append(nearest, pkg)
		case imports && strings.HasPrefix(pkg.Folder, above+"/"):
			neighbours = append(neighbours, pkg)
		case imports:
			others = append(others, pkg)
		}
	}
	for _, further := range [][]operators.Package{neighbours, others} {
		if len(nearest) == 0 {
			nearest = further
		}
	}
	return nearest
}

func isTest(file string) bool { return strings.HasSuffix(file, "_test.go") }
