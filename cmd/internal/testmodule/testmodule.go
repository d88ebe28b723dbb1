// Package testmodule gives an application a module for its simulation tests, which builds the
// dependencies in the versions that the application ships. Go would raise them to Fencepost's, and
// a test would then judge a program that nobody runs.
package testmodule

import (
	"context"
	"errors"
	"fmt"
	goversion "go/version"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
)

const (
	// Folder is that of the test module, in the application's.
	Folder    = "simulation"
	fencepost = "github.com/fencepost-sim/fencepost"
	// mark ends each directive that an update writes anew. All others are the user's.
	mark = " // as shipped"
)

var marked = regexp.MustCompile(`(?m)^.*=.*` + mark + `\r?\n`)

// firstTest imports simmongo only for an application that uses MongoDB, since it slows the build.
func (a *application) firstTest() string {
	mongoDB := ""
	if a.usesMongoDB {
		mongoDB = "\t_ \"" + fencepost + "/simtest/simmongo\"\n"
	}
	return `package simulation

import (
	"testing"

	"` + fencepost + `/simtest"
	_ "` + fencepost + `/simtest/servicetest" // so that go.mod has what your first test needs
` + mongoDB + `	_ "` + fencepost + `/simtest/simpostgres"
)

func TestMain(m *testing.M) {
	simtest.Main(m)
}
`
}

type module struct {
	*application
	folder             string
	out                io.Writer
	isWithoutWorkspace bool
	isNew              bool
	notes              *notes
}

// Write creates the test module of the application in a folder, or brings it up to date. An
// update that fails leaves its files as they were, and an interrupt leaves no half-made module.
// Write changes GOWORK for this process.
func Write(ctx context.Context, folder string, out io.Writer) error {
	root, err := findRoot(ctx, folder)
	if err != nil {
		return err
	}
	_, err = os.Stat(filepath.Join(root, Folder, "go.mod"))
	isNew := err != nil
	if ignoresWorkspace(root) {
		os.Setenv("GOWORK", "off")
	} else if os.Getenv("GOWORK") == "off" && !isNew { // that is meant for the test module
		os.Unsetenv("GOWORK")
	}
	isWithoutWorkspace := os.Getenv("GOWORK") == "off"
	app, err := readApplication(ctx, root)
	if err != nil {
		return err
	}
	os.Setenv("GOWORK", "off")
	m := module{
		application: app, folder: filepath.Join(root, Folder), out: out, isWithoutWorkspace: isWithoutWorkspace,
		isNew: isNew, notes: &notes{raised: culprits{}},
	}
	if err := m.checkFolder(); err != nil {
		return err
	}
	if isNew {
		err = m.create(ctx)
	} else {
		err = m.atomically(ctx, m.update)
	}
	if err != nil {
		return err
	}
	if err := m.printNotes(); err != nil {
		return err
	}
	fmt.Fprintf(out, "%s is ready. Run your tests there with: go tool simtest\n", m.folder)
	if len(app.programs) == 0 {
		fmt.Fprintf(out, "No version is held, since %s has no main package that \"go build ./...\" can load.\n", app.path)
	}
	if app.workspace != "" {
		fmt.Fprintln(out, "Set GOWORK=off there, since the module is no part of your workspace.")
	}
	return nil
}

// withoutWorkspace is in a go.mod that was created with GOWORK=off.
const withoutWorkspace = "// Created with GOWORK=off.\n"

func ignoresWorkspace(root string) bool {
	text, _ := os.ReadFile(filepath.Join(root, Folder, "go.mod")) // the update reports an error
	return strings.Contains(string(text), strings.TrimSpace(withoutWorkspace))
}

func (m module) file(name string) string { return filepath.Join(m.folder, name) }

// checkFolder keeps a package of the application from being cut out of its module.
func (m module) checkFolder() error {
	entries, _ := os.ReadDir(m.folder) // it may not exist
	text, _ := os.ReadFile(m.file("go.mod"))
	if len(entries) > 0 && !strings.Contains(string(text), fencepost) {
		return fmt.Errorf("%s exists, and is no module that uses Fencepost; move it away first", m.folder)
	}
	return os.MkdirAll(m.folder, 0o777)
}

// create keeps a module that has failed, since the user may repair it. checkFolder has found the
// folder empty.
func (m module) create(ctx context.Context) error {
	err := m.update(ctx)
	if err != nil && ctx.Err() != nil {
		return errors.Join(errors.New("interrupted, so no module was created"), os.RemoveAll(m.folder))
	}
	return err
}

// atomically takes back a change that fails.
func (m module) atomically(ctx context.Context, change func(context.Context) error) error {
	saved := map[string][]byte{}
	for _, name := range []string{"go.mod", "go.sum", "main_test.go"} {
		text, err := os.ReadFile(m.file(name))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		saved[m.file(name)] = text
	}
	err := change(ctx)
	if err == nil {
		return keepOrder(m.file("go.mod"), saved[m.file("go.mod")])
	}
	for path, text := range saved {
		if text == nil {
			err = errors.Join(err, os.RemoveAll(path))
		} else {
			err = errors.Join(err, os.WriteFile(path, text, 0o666))
		}
	}
	return err
}

// keepOrder restores the old text of a file whose lines have only moved, so that an update without
// news leaves nothing to commit.
func keepOrder(path string, old []byte) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	sorted := func(text []byte) []string { return slices.Sorted(strings.Lines(string(text))) }
	if !slices.Equal(sorted(text), sorted(old)) {
		return nil
	}
	return os.WriteFile(path, old, 0o666)
}

func (m module) update(ctx context.Context) error {
	text, err := os.ReadFile(m.file("go.mod"))
	if errors.Is(err, fs.ErrNotExist) {
		text = fmt.Appendf(nil, "module %s/%s\n\ngo 1.27.0\n\n%s\n", m.path, Folder, ownSource())
		if m.isWithoutWorkspace {
			text = append([]byte(withoutWorkspace), text...)
		}
		err = os.WriteFile(m.file("main_test.go"), []byte(m.firstTest()), 0o666)
	}
	if err != nil {
		return err
	}
	if err := os.WriteFile(m.file("go.mod"), m.withSettings(marked.ReplaceAll(text, nil)), 0o666); err != nil {
		return err
	}
	if err := m.setTools(ctx); err != nil {
		return err
	}
	if err := m.copyDirectives(ctx); err != nil {
		return err
	}
	if err := m.replace(ctx, m.replacements); err != nil {
		return err
	}
	if m.usesMattn {
		return m.replaceSQLite(ctx)
	}
	return m.holdVersions(ctx)
}

// ownSource returns the directives that select the Fencepost from which this command was built.
func ownSource() string {
	if info, known := debug.ReadBuildInfo(); known && info.Main.Sum != "" {
		return "require " + fencepost + " " + info.Main.Version
	}
	_, file, _, _ := runtime.Caller(0)
	if !filepath.IsAbs(file) { // with -trimpath, go mod tidy takes the latest version
		return ""
	}
	var lines string
	for _, nested := range []string{"", "/simtest/simkafka", "/simtest/simsmtp"} {
		lines += fmt.Sprintf("replace %s => %q\n", fencepost+nested, filepath.ToSlash(filepath.Join(file, "../../../..", nested)))
	}
	return lines
}

// setTools lists the programs, so that go mod tidy keeps their dependencies.
func (m module) setTools(ctx context.Context) error {
	file, err := readFile(ctx, "mod", m.file("go.mod"))
	if err != nil {
		return err
	}
	edit := []string{"mod", "edit", "-tool=" + fencepost + "/cmd/simtest"}
	for _, tool := range file.Tool {
		folder, isOwn := strings.CutPrefix(tool.Path, m.path+"/")
		provides := func(r version) bool { return r.Path != m.path && strings.HasPrefix(tool.Path+"/", r.Path+"/") }
		if _, err := os.Stat(filepath.Join(m.root, folder)); isOwn && err != nil && !slices.ContainsFunc(file.Require, provides) {
			edit = append(edit, "-droptool="+tool.Path)
		}
	}
	for _, program := range m.programs {
		edit = append(edit, "-tool="+program)
	}
	_, err = goIn(ctx, m.folder, edit...)
	return err
}

// copyDirectives adds the application's exclude lines, and its toolchain if that is of the release
// that runs now. An older one has no effect, and a newer one may not be supported.
func (m module) copyDirectives(ctx context.Context) error {
	var edits []string
	for _, v := range m.excluded {
		edits = append(edits, "-exclude="+v.Path+"@"+v.Version)
	}
	running, _, _ := strings.Cut(runtime.Version(), " ")
	if goversion.IsValid(m.toolchain) && goversion.Lang(m.toolchain) == goversion.Lang(running) {
		edits = append(edits, "-toolchain="+m.toolchain)
	}
	if len(edits) == 0 {
		return nil
	}
	_, err := goIn(ctx, m.folder, append([]string{"mod", "edit"}, edits...)...)
	return err
}

// replace adds directives for the modules that have none yet, and tidies the file.
func (m module) replace(ctx context.Context, all []replacement) error {
	file, err := readFile(ctx, "mod", m.file("go.mod"))
	if err != nil {
		return err
	}
	text, err := os.ReadFile(m.file("go.mod"))
	if err != nil {
		return err
	}
	for _, r := range all {
		if slices.ContainsFunc(file.Replace, func(other replacement) bool { return other.Old == r.Old }) {
			continue
		}
		file.Replace = append(file.Replace, r)
		if relative, err := filepath.Rel(m.folder, r.New.Path); err == nil {
			r.New.Path = filepath.ToSlash(relative)
		}
		text = fmt.Appendf(text, "\nreplace %s %s => %q %s%s\n", r.Old.Path, r.Old.Version, r.New.Path, r.New.Version, mark)
	}
	if err := os.WriteFile(m.file("go.mod"), text, 0o666); err != nil {
		return err
	}
	return m.tidy(ctx)
}
