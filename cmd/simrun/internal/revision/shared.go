package revision

// Inputs that git ignores, such as generated code, have no earlier state. The copy gets those of
// the working tree.

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// ShareIgnored copies the ignored inputs of some packages' tests, and returns their sorted names.
func (r *Revision) ShareIgnored(ctx context.Context, patterns, buildFlags []string) ([]string, error) {
	if len(r.ignored) == 0 || len(patterns) == 0 {
		return nil, nil
	}
	tree := newSide(r.tree)
	if err := tree.add(ctx, patterns, buildFlags); err != nil {
		return nil, err
	}
	var shared []string
	for _, file := range tree.read {
		// A part of a vendor folder would keep the go command from using the module cache.
		isVendored := slices.Contains(strings.Split(filepath.ToSlash(file.name), "/"), "vendor")
		if file.err != nil || isVendored || !isInAny(r.ignored, file.name) || exists(filepath.Join(r.Root, file.name)) {
			continue
		}
		if err := addFile(r.tree, r.Root, file.name); err != nil {
			return nil, err
		}
		shared = append(shared, file.name)
	}
	slices.Sort(shared)
	return r.withdrawBroken(ctx, shared, patterns, buildFlags)
}

// withdrawBroken removes the shared files that do not compile in the copy, such as the mock of a
// new interface. It returns the others.
func (r *Revision) withdrawBroken(ctx context.Context, shared, patterns, buildFlags []string) ([]string, error) {
	for slices.ContainsFunc(shared, func(name string) bool { return filepath.Ext(name) == ".go" }) {
		var listed []*listedPackage
		_ = r.Inside(func() (err error) { // the search reports a revision that cannot be listed
			listed, err = listPackages(ctx, patterns, append([]string{"-export", "-deps", "-test"}, buildFlags...))
			return err
		})
		var kept []string
		for _, name := range shared {
			path := filepath.Join(r.Root, name)
			if !slices.ContainsFunc(listed, func(p *listedPackage) bool { return p.hasErrorIn(path) }) {
				kept = append(kept, name)
			} else if err := os.Remove(path); err != nil {
				return nil, err
			}
		}
		if len(kept) == len(shared) {
			break
		}
		shared = kept
	}
	return shared, nil
}

func (p *listedPackage) hasErrorIn(path string) bool {
	mention := string(filepath.Separator) + filepath.Base(path) + ":"
	return p.Error != nil && p.Dir == filepath.Dir(path) && strings.Contains(p.Error.Err, mention)
}

// isInAny reports whether a file of the repository is one of the paths, or below one.
func isInAny(paths []string, file string) bool {
	return filepath.IsLocal(file) && slices.ContainsFunc(paths, func(path string) bool {
		_, ok := within(path, file)
		return ok
	})
}
