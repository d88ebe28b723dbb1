//go:build fencepost_integration

package deploys

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

const (
	harness = "github.com/fencepost-sim/fencepost"
	fixture = harness + "/tests/harness/deploys/testdata/shop"
)

// repository has the module shop, and its test in the module shop/simulation.
type repository struct {
	t    *testing.T
	root string
	// launcher is cmd/simtest.
	launcher string
}

// newRepository commits the old version with the tag v1, and leaves the new one in the work tree.
// The old one has a second worker, which is called mailer.
func newRepository(t *testing.T) *repository {
	clone, err := filepath.Abs("../../..")
	must(t, err)
	r := &repository{t: t, root: t.TempDir(), launcher: filepath.Join(t.TempDir(), "simtest.exe")}
	r.run(clone, "go", "build", "-o", r.launcher, "./cmd/simtest")
	must(t, fs.WalkDir(os.DirFS("testdata/shop"), ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			r.write(name, strings.ReplaceAll(read(t, "testdata/shop", name), fixture, "shop"))
		}
		return err
	}))
	for folder, module := range map[string]string{".": "shop", "simulation": "shop/simulation"} {
		r.write(folder+"/go.mod", strings.Replace(read(t, clone, "go.mod"), harness, module, 1))
		r.write(folder+"/go.sum", read(t, clone, "go.sum"))
		r.run(filepath.Join(r.root, folder), "go", "mod", "edit", "-require="+harness+"@v0.0.0", "-replace="+harness+"="+clone)
	}
	r.run(filepath.Join(r.root, "simulation"), "go", "mod", "edit", "-require=shop@v0.0.0", "-replace=shop=..")
	r.write("cmd/mailer/main.go", read(t, r.root, "cmd/worker/main.go"))
	r.write("internal/release/side.txt", "OLD")
	r.git("init")
	r.commit("v1")
	must(t, os.RemoveAll(filepath.Join(r.root, "cmd/mailer")))
	r.write("internal/release/side.txt", "NEW")
	return r
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func read(t *testing.T, path ...string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(path...))
	must(t, err)
	return string(text)
}

func (r *repository) write(name, text string) {
	r.t.Helper()
	path := filepath.Join(r.root, name)
	must(r.t, os.MkdirAll(filepath.Dir(path), 0o700))
	must(r.t, os.WriteFile(path, []byte(text), 0o600))
}

func (r *repository) run(folder string, words ...string) string {
	r.t.Helper()
	command := exec.Command(words[0], words[1:]...)
	command.Dir = folder
	out, err := command.CombinedOutput()
	if err != nil {
		r.t.Fatalf("%q: %v\n%s", words, err, out)
	}
	return string(out)
}

func (r *repository) git(arguments ...string) string {
	r.t.Helper()
	settings := []string{"git", "-c", "user.name=test", "-c", "user.email=test@shop.example", "-c", "commit.gpgSign=false"}
	return r.run(r.root, append(settings, arguments...)...)
}

func (r *repository) commit(tag string) {
	r.git("add", "--all")
	r.git("commit", "--message", tag)
	r.git("tag", tag)
}

var spaces = regexp.MustCompile(` +`)

// test runs a command in the test's module. It returns the output with single spaces.
func (r *repository) test(env []string, words ...string) (output string, passed bool) {
	command := exec.Command(words[0], words[1:]...)
	command.Dir = filepath.Join(r.root, "simulation")
	command.Env = append(os.Environ(), "GOWORK=off", "FENCEPOST_DEPLOYED_FROM=", "FENCEPOST_FRESH_REPLAY=", "FENCEPOST_BUDGET=")
	command.Env = append(command.Env, env...)
	out, err := command.CombinedOutput()
	return spaces.ReplaceAllString(string(out), " "), err == nil
}

// compile returns the test binary.
func (r *repository) compile() string {
	binary := filepath.Join(r.t.TempDir(), "simulation.test")
	if output, passed := r.test(nil, r.launcher, "-c", "-ldflags=-w", "-o", binary); !passed {
		r.t.Fatal(output)
	}
	return binary
}

func mustMatch(t *testing.T, text string, patterns ...string) {
	t.Helper()
	for _, pattern := range patterns {
		if !regexp.MustCompile(pattern).MatchString(text) {
			t.Errorf("nothing matches %q in:\n%s", pattern, text)
		}
	}
}
