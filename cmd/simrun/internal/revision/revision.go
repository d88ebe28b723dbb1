// Package revision gives access to a git revision of the repository in the current folder. It uses
// an index file of its own, so it changes neither the user's files, nor the index, nor anything
// else in the git folder.
package revision

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// Revision is a commit, beside the working tree.
type Revision struct {
	// Root is the folder into which the commit is exported, and tree the root of the working tree.
	Root, tree string
	// here is the current folder, relative to those roots.
	here     string
	commit   string
	folder   string
	exported bool
	hunks    map[string][]hunk
}

// Open reads a revision, and how the working tree differs from it. The caller closes the result.
func Open(ctx context.Context, name string) (*Revision, error) {
	folder, err := os.MkdirTemp("", "revision")
	if err != nil {
		return nil, err
	}
	r := &Revision{folder: folder}
	if err := r.open(ctx, name); err != nil {
		r.Close()
		return nil, fmt.Errorf("--against %s: %w", name, err)
	}
	return r, nil
}

func (r *Revision) open(ctx context.Context, name string) error {
	folder, err := filepath.EvalSymlinks(r.folder) // as in the paths that the go command reports
	if err != nil {
		return err
	}
	r.Root = filepath.Join(folder, "tree")
	prefix, err := r.git(ctx, "rev-parse", "--show-prefix")
	if err != nil {
		return err
	}
	r.here = filepath.FromSlash(strings.TrimSuffix(prefix, "\n"))
	tree, err := r.git(ctx, "rev-parse", "--show-toplevel")
	if err != nil {
		return err
	}
	r.tree = filepath.FromSlash(strings.TrimSuffix(tree, "\n"))
	commit, err := r.git(ctx, "rev-parse", "--verify", "--quiet", "--end-of-options", name+"^{commit}")
	if err != nil {
		return errors.New("the repository has no such commit; a shallow clone may have to fetch it")
	}
	r.commit = strings.TrimSpace(commit)
	if _, err := r.git(ctx, "read-tree", "--no-sparse-checkout", r.commit); err != nil {
		return err
	}
	diff, err := r.git(ctx, "diff", "--no-ext-diff", "--no-textconv", "--no-renames", "--no-color", "--unified=0",
		"--src-prefix=a/", "--dst-prefix=b/", "--", "*.go")
	r.hunks = parseHunks(diff)
	return err
}

// Close removes the export.
func (r *Revision) Close() {
	_ = os.RemoveAll(r.folder) // it is in the system's temporary folder
}

// git runs in the root of the working tree, once that is known. The settings turn off all that
// would write beside the index file, or start a program.
func (r *Revision) git(ctx context.Context, arguments ...string) (string, error) {
	settings := []string{
		"-c", "core.splitIndex=false", "-c", "core.fsmonitor=false", "-c", "core.hooksPath=" + os.DevNull,
		"-c", "core.quotePath=false", "-c", "core.sparseCheckout=false",
	}
	command := exec.CommandContext(ctx, "git", append(settings, arguments...)...)
	command.Dir = r.tree
	command.Env = append(command.Environ(), "GIT_INDEX_FILE="+filepath.Join(r.folder, "index"))
	var problems bytes.Buffer
	command.Stderr = &problems
	out, err := command.Output()
	if err != nil {
		return "", fmt.Errorf("git %s: %w: %s", arguments[0], err, strings.TrimSpace(problems.String()))
	}
	return string(out), nil
}

// Inside calls use with the revision's copy of the current folder as the working directory of this
// process. Nothing else may depend on that directory meanwhile.
func (r *Revision) Inside(ctx context.Context, use func() error) error {
	if !r.exported {
		if _, err := r.git(ctx, "checkout-index", "--all", "--prefix="+r.Root+"/"); err != nil {
			return err
		}
		r.exported = true
	}
	back, err := os.Getwd()
	if err != nil {
		return err
	}
	if workspace := os.Getenv("GOWORK"); filepath.IsAbs(workspace) { // it would select the working tree's modules
		exported := filepath.Join(r.Root, r.relative(r.tree, workspace))
		if info, err := os.Stat(exported); err != nil || info.IsDir() {
			exported = "off"
		}
		defer os.Setenv("GOWORK", workspace)
		if err := os.Setenv("GOWORK", exported); err != nil {
			return err
		}
	}
	inside := filepath.Join(r.Root, r.here)
	if err := errors.Join(os.MkdirAll(inside, 0o777), os.Chdir(inside)); err != nil {
		return err
	}
	err = use()
	return errors.Join(err, os.Chdir(back))
}
