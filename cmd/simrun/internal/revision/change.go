package revision

// Which packages and functions a change can affect. A package counts as affected unless both sides
// have the same inputs for it.

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
)

// Change is how the working tree differs from a revision.
type Change struct {
	// Packages has the import path of each package whose tests the change can affect, and Untested
	// that of each affected package without tests.
	Packages, Untested []string
	// LeftOut has the other packages that have tests.
	LeftOut []string
	// OfOtherBuilds has the affected packages whose tests are not part of the first build.
	OfOtherBuilds []string
	// Functions has the lines of each function that was changed or added.
	Functions []finding.Lines
	// OtherFiles lists the changed files that are no known input, from the repository's root. A
	// test may read one all the same.
	OtherFiles []string
	// Lacks names an input of which git has no earlier state, and Borrows a changed one that the
	// copy takes from the working tree. Both are by import path.
	Lacks, Borrows map[string]string
	// Shared lists the inputs that both sides take from the working tree.
	Shared []string
}

// Change returns what the working tree changes for the packages that match the patterns. builds has
// the flags of the go command for each way in which the tests are built. Only the first has to
// work. Afterwards the copy has the ignored inputs of the affected tests.
func (r *Revision) Change(ctx context.Context, patterns []string, builds ...[]string) (Change, error) {
	tree, old := newSide(r.tree), newSide(r.Root)
	hasTests := map[string]bool{} // for each package of the first build
	for i, flags := range builds {
		err := tree.add(ctx, patterns, flags)
		if err != nil && i == 0 {
			return Change{}, err
		}
		if i == 0 {
			for name, in := range tree.packages {
				hasTests[name] = in.hasTests
			}
		}
		// If the revision cannot be listed, no package is known to be the same.
		_ = r.Inside(func() error { return old.add(ctx, patterns, flags) })
	}
	change := Change{Lacks: map[string]string{}, Borrows: map[string]string{}}
	// A test may check its workspace, as it may its go.mod.
	editsWorkspace := slices.ContainsFunc(r.changed, func(name string) bool { return filepath.Base(name) == "go.work" })
	for _, name := range tree.order {
		after, before := tree.packages[name], old.packages[name]
		isAffected := editsWorkspace || !after.equal(before)
		isTested, isBuilt := hasTests[name]
		switch {
		case isAffected && isTested:
			change.Packages = append(change.Packages, name)
			r.addGaps(&change, name, after, before)
		case isAffected && after.hasTests:
			change.OfOtherBuilds = append(change.OfOtherBuilds, name)
		case after.hasTests:
			change.LeftOut = append(change.LeftOut, name)
		}
		if isAffected && isBuilt && !isTested {
			change.Untested = append(change.Untested, name)
		}
	}
	ignored, err := r.ShareIgnored(ctx, slices.Sorted(maps.Keys(change.Lacks)), builds[0])
	if err != nil {
		return Change{}, err
	}
	change.Shared = append(change.Shared, ignored...)
	slices.Sort(change.Shared)
	change.Shared = slices.Compact(change.Shared)
	change.Functions = r.changedFunctions(tree.differingFrom(old))
	change.OtherFiles = r.otherFiles(tree, old)
	return change, ctx.Err()
}

// differingFrom names the side's own inputs that the other side lacks, or has with other contents.
func (s *side) differingFrom(other *side) []string {
	known := map[string]digest{}
	for _, file := range other.read {
		known[file.name] = file.digest
	}
	differing := map[string]bool{}
	for _, file := range s.read {
		if filepath.IsLocal(file.name) && file.sum != known[file.name].sum {
			differing[file.name] = true
		}
	}
	return slices.Sorted(maps.Keys(differing))
}

// equal reports whether the inputs are known to be the same. other is nil for a new package.
func (in *inputs) equal(other *inputs) bool {
	if other == nil || in.incomplete || other.incomplete {
		return false
	}
	return maps.Equal(in.files, other.files) && maps.Equal(in.settings, other.settings)
}

// addGaps records in which way the copy is not the revision, for one package.
func (r *Revision) addGaps(change *Change, name string, after, before *inputs) {
	for _, file := range slices.Sorted(maps.Keys(after.files)) {
		if isInAny(r.ignored, file) || isInAny(r.unavailable, file) {
			change.Lacks[name] = filepath.ToSlash(file)
			break
		}
	}
	if before == nil {
		return
	}
	folders := map[string]bool{}
	for file := range before.files {
		if relative, ok := within(r.tree, file); ok {
			change.Shared = append(change.Shared, relative)
			folders[filepath.Dir(relative)] = true
		}
	}
	for _, file := range r.changed {
		path := filepath.Join(r.tree, file)
		_, isBorrowed := before.files[path]
		mayHaveBeenInput := folders[filepath.Dir(file)] && !exists(path)
		if isBorrowed || mayHaveBeenInput {
			change.Borrows[name] = filepath.ToSlash(file)
			break
		}
	}
}

func (r *Revision) otherFiles(sides ...*side) []string {
	known := map[string]bool{}
	for _, s := range sides {
		for _, file := range s.read {
			known[file.name] = true
		}
	}
	var others []string
	for _, name := range r.changed {
		if !known[name] {
			others = append(others, filepath.ToSlash(name))
		}
	}
	return others
}

// NewlyBroken compiles packages, and returns the error of each that does not build in the working
// tree, by its import path. It leaves out those that do not build at the revision either.
func (r *Revision) NewlyBroken(ctx context.Context, packages, buildFlags []string) (map[string]string, error) {
	broken, err := buildErrors(ctx, packages, buildFlags)
	if err != nil {
		return nil, err
	}
	names := slices.Sorted(maps.Keys(broken))
	_ = r.Inside(func() error { // without an answer, each error counts as new
		before, err := buildErrors(ctx, names, buildFlags)
		for name, p := range before {
			if p.Dir != "" { // otherwise the package is new
				delete(broken, name)
			}
		}
		return err
	})
	texts := map[string]string{}
	for name, p := range broken {
		texts[name] = fmt.Sprintf("%s does not build:\n%s", name, strings.TrimSpace(p.buildError()))
	}
	return texts, nil
}

// buildErrors returns those of the packages that do not build, by their import paths.
func buildErrors(ctx context.Context, packages, buildFlags []string) (map[string]*listedPackage, error) {
	if len(packages) == 0 {
		return nil, nil
	}
	listed, err := listPackages(ctx, packages, append([]string{"-export"}, buildFlags...))
	broken := map[string]*listedPackage{}
	for _, p := range listed {
		if p.buildError() != "" {
			broken[p.ImportPath] = p
		}
	}
	return broken, err
}

// asBuilt spells a real path, as git reports it, in the way of the go command. That starts from the
// working directory, which may be reached through a symbolic link.
func asBuilt(path string) string {
	here, _ := os.Getwd() // without it, Rel fails
	relative, err := filepath.Rel(realPath(here), path)
	if err != nil {
		return path
	}
	return filepath.Join(here, relative)
}
