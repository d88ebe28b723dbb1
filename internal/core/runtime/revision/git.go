package revision

// Reading a revision from git, without a change to the user's repository.

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// Repository is the root of a work tree.
type Repository string

// RepositoryOf returns the one that has a folder.
func RepositoryOf(folder string) (Repository, error) {
	root, err := Repository(folder).git(nil, "", "rev-parse", "--show-toplevel")
	if err != nil {
		return "", fmt.Errorf("the programs must be in a git repository, and git must be installed: %w", err)
	}
	return Repository(filepath.FromSlash(root)), nil
}

// Resolve returns the hash of a commit.
func (r Repository) Resolve(name string) (string, error) {
	commit, err := r.git(nil, "", "rev-parse", "--verify", "--quiet", "--end-of-options", name+"^{commit}")
	if err == nil {
		return commit, nil
	}
	if shallow, _ := r.git(nil, "", "rev-parse", "--is-shallow-repository"); shallow == "true" {
		return "", fmt.Errorf("the shallow clone in %s has no revision %q. Run \"git fetch --unshallow origin '+refs/heads/*:refs/remotes/origin/*'\", "+
			"or set fetch-depth: 0 in actions/checkout", r, name)
	}
	return "", fmt.Errorf("the repository in %s has no revision %q. Run \"git fetch --tags\", or name another in the test or in %s", r, name, Variable)
}

// CheckOut makes a folder with the files of a commit. Unlike git archive, it leaves out none.
func (r Repository) CheckOut(commit, folder string) error {
	index := []string{"GIT_INDEX_FILE=" + folder + ".index"}
	defer os.Remove(folder + ".index")
	if _, err := r.git(index, "", "-c", "core.sparseCheckout=false", "read-tree", commit); err != nil {
		return err
	}
	_, err := r.git(index, "", "checkout-index", "--all", "--prefix="+filepath.ToSlash(folder)+"/")
	return errors.Join(err, os.MkdirAll(folder, 0o700))
}

// Ignored returns those of some files that git ignores, such as generated code.
func (r Repository) Ignored(files []string) []string {
	out, _ := r.git(nil, strings.Join(files, "\x00"), "check-ignore", "-z", "--stdin") // it fails if there are none
	return strings.FieldsFunc(out, func(r rune) bool { return r == 0 })
}

func (r Repository) git(env []string, input string, arguments ...string) (string, error) {
	var problem strings.Builder
	command := exec.Command("git", append([]string{"-C", string(r)}, arguments...)...)
	command.Env = append(os.Environ(), env...)
	command.Stdin = strings.NewReader(input)
	command.Stderr = &problem
	out, err := command.Output()
	if err != nil {
		return "", fmt.Errorf("git: %w: %s", err, strings.TrimSpace(problem.String()))
	}
	return strings.TrimSpace(string(out)), nil
}
