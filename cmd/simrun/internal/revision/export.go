package revision

// Making the copy: the commit, its submodules, and the folders around the repository.

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	core "github.com/fencepost-sim/fencepost/internal/core/runtime/revision"
)

// mirrored returns the place in the copy of an absolute path. The copy repeats the whole path of
// the working tree, so that a relative path may leave the repository.
func (r *Revision) mirrored(path string) string {
	return filepath.Join(r.folder, "copy", strings.TrimPrefix(path, filepath.VolumeName(path)))
}

// InCopy replaces the root of the working tree in a text, as in the name of a subtest.
func (r *Revision) InCopy(text string) string {
	return strings.ReplaceAll(text, asBuilt(r.tree)+string(filepath.Separator), r.Root+string(filepath.Separator))
}

func (r *Revision) export(ctx context.Context, commit string) error {
	snapshot, err := core.Repository(r.tree).Read(ctx, commit, r.folder)
	if err != nil {
		return err
	}
	if err := snapshot.Export(ctx, r.Root); err != nil {
		return err
	}
	r.unavailable = snapshot.Unavailable
	for _, part := range snapshot.Parts {
		if err := r.addDifferences(ctx, part); err != nil {
			return err
		}
	}
	return nil
}

func (r *Revision) addDifferences(ctx context.Context, part core.Part) error {
	modified, err := part.List(ctx, "diff", "--name-only", "--no-renames", "--ignore-submodules=all")
	if err != nil {
		return err
	}
	added, err := part.List(ctx, "ls-files", "--others", "--exclude-standard")
	if err != nil {
		return err
	}
	ignored, err := part.List(ctx, "ls-files", "--others", "--exclude-standard", "--ignored", "--directory")
	if err != nil {
		return err
	}
	// The index of part is that of the revision. Git ignores no file that the working tree's own
	// index has, whatever .gitignore says.
	own := core.Index{Root: part.Root}
	committed, err := own.List(ctx, "ls-files", "--cached", "--exclude-standard", "--ignored")
	committed = slices.DeleteFunc(committed, func(name string) bool { return !isInAny(ignored, filepath.FromSlash(name)) })
	if len(committed) > 0 {
		ignored, err = own.List(ctx, "ls-files", "--others", "--exclude-standard", "--ignored", "--directory")
	}
	for _, name := range slices.Concat(modified, added, committed) {
		r.changed = append(r.changed, filepath.Join(part.Folder, name))
	}
	for _, name := range ignored {
		r.ignored = append(r.ignored, filepath.Join(part.Folder, name))
	}
	return err
}

// linkSurroundings gives the copy the neighbours of the working tree, as symbolic links. A replace
// directive or a workspace may need those. If one cannot be linked, the go command says so.
func (r *Revision) linkSurroundings() {
	for inner := r.tree; inner != filepath.Dir(inner); inner = filepath.Dir(inner) {
		outer := filepath.Dir(inner)
		entries, _ := os.ReadDir(outer)
		for _, entry := range entries {
			path := filepath.Join(outer, entry.Name())
			if path != inner && entry.Name() != ".git" {
				_ = os.Symlink(path, r.mirrored(path))
			}
		}
	}
}

// AdoptTests replaces the test files and the testdata of some packages in the copy with those of
// the working tree. It reports whether a test file has changed by that.
func (r *Revision) AdoptTests(ctx context.Context, patterns, buildFlags []string) (changed bool, err error) {
	packages, err := listPackages(ctx, patterns, append([]string{"-find"}, buildFlags...))
	if err != nil {
		return false, err
	}
	for _, p := range packages {
		differs, err := r.adoptTestsOf(p.Dir)
		if err != nil {
			return false, err
		}
		changed = changed || differs
	}
	return changed, nil
}

func (r *Revision) adoptTestsOf(folder string) (changed bool, err error) {
	from, to, ok := r.bothSides(folder)
	if !ok {
		return false, nil
	}
	changed, err = r.replaceTestFiles(from, to)
	if err != nil || !changed || !exists(filepath.Join(from, "testdata")) {
		return changed, err
	}
	if err := os.RemoveAll(filepath.Join(to, "testdata")); err != nil {
		return false, err
	}
	return true, os.CopyFS(filepath.Join(to, "testdata"), os.DirFS(filepath.Join(from, "testdata")))
}

// bothSides takes a folder of the working tree. It fails unless the copy has that folder as its
// own, since a link may lead to the user's files.
func (r *Revision) bothSides(folder string) (inTree, inCopy string, ok bool) {
	relative, ok := within(r.tree, realPath(folder))
	if !ok {
		return "", "", false
	}
	inCopy = filepath.Join(r.Root, relative)
	_, isCopy := within(r.Root, realPath(inCopy))
	return filepath.Join(r.tree, relative), inCopy, isCopy && exists(inCopy)
}

func (r *Revision) replaceTestFiles(from, to string) (changed bool, err error) {
	clear(r.compared)
	for _, name := range testFiles(from, to) {
		if sameContent(filepath.Join(from, name), filepath.Join(to, name)) {
			continue
		}
		changed = true
		if err := replaceFile(filepath.Join(from, name), filepath.Join(to, name)); err != nil {
			return false, err
		}
	}
	return changed, nil
}

// replaceFile only removes the destination if the source does not exist.
func replaceFile(source, destination string) error {
	if err := os.RemoveAll(destination); err != nil {
		return err
	}
	content, err := os.ReadFile(source)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return os.WriteFile(destination, content, 0o666)
}
