package testmodule

// What the go command knows about the application.

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/shipped"
	"github.com/fencepost-sim/fencepost/internal/core/text/redact"
)

// goIn returns the output of a go command.
func goIn(ctx context.Context, folder string, arguments ...string) (string, error) {
	return goWith(ctx, folder, nil, arguments)
}

// list runs "go list" as the application is built, which includes its workspace. The commands for
// the test module run without one.
func (a *application) list(ctx context.Context, arguments ...string) (string, error) {
	env := []string{"GOWORK=" + cmp.Or(a.workspace, "off")}
	return goWith(ctx, a.root, env, append([]string{"list"}, arguments...))
}

// goWith is goIn with further environment variables.
func goWith(ctx context.Context, folder string, env, arguments []string) (string, error) {
	var problem bytes.Buffer
	command := exec.CommandContext(ctx, "go", arguments...)
	command.Dir = folder
	command.Env = append(command.Environ(), env...)
	command.Stderr = &problem
	out, err := command.Output()
	if err != nil {
		return "", fmt.Errorf("go %s: %w\n%s", strings.Join(arguments[:2], " "), err, redact.Text(strings.TrimSpace(problem.String())))
	}
	return strings.TrimSpace(string(out)), nil
}

type version struct{ Path, Version string }

// replacement has an absolute path if New is a folder.
type replacement struct{ Old, New version }

// modFile is a go.mod or a go.work.
type modFile struct {
	Module                 version
	Toolchain              string
	Require, Tool, Exclude []version
	Use                    []struct{ DiskPath string }
	Replace                []replacement
}

// readFile takes "mod" or "work" for the kind.
func readFile(ctx context.Context, kind, path string) (file modFile, err error) {
	folder := filepath.Dir(path)
	text, err := goIn(ctx, folder, kind, "edit", "-json", path)
	if err != nil {
		return file, err
	}
	err = json.Unmarshal([]byte(text), &file)
	for i, r := range file.Replace {
		if r.New.Version == "" {
			file.Replace[i].New.Path = absolute(folder, r.New.Path)
		}
	}
	return file, err
}

func absolute(folder, path string) string {
	if filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(folder, path)
}

type application struct {
	path, root string
	// programs has the main packages that the go command can load.
	programs []string
	// settings has the GODEBUG defaults of each program.
	settings [][]string
	// replacements has the module itself, its workspace and its directives. Of two for one module,
	// the first holds.
	replacements           []replacement
	excluded               []version
	toolchain              string
	usesMongoDB, usesMattn bool
	// workspace is the path of the go.work file, or "".
	workspace string
}

// findRoot takes a folder of the application or of its test module.
func findRoot(ctx context.Context, folder string) (string, error) {
	goMod, err := goIn(ctx, folder, "env", "GOMOD")
	if err != nil {
		return "", err
	}
	if goMod == "" || goMod == os.DevNull {
		return "", fmt.Errorf("%s is in no Go module; run this in your application's", folder)
	}
	root := filepath.Dir(goMod)
	if _, err := os.Stat(filepath.Join(root, "..", "go.mod")); err == nil && filepath.Base(root) == Folder {
		return filepath.Dir(root), nil
	}
	return root, nil
}

func readApplication(ctx context.Context, root string) (*application, error) {
	file, err := readFile(ctx, "mod", filepath.Join(root, "go.mod"))
	if err != nil {
		return nil, err
	}
	a := &application{path: file.Module.Path, root: root, toolchain: file.Toolchain}
	if err := a.addWorkspace(ctx); err != nil {
		return nil, err
	}
	a.addModule(file, root)
	const format = `-f={{if and (eq .Name "main") .GoFiles (not .Incomplete)}}{{.ImportPath}} {{.DefaultGODEBUG}} {{.Deps}}{{end}}`
	listed, err := a.list(ctx, "-e", format, "./...")
	for line := range strings.Lines(listed) {
		program, rest, _ := strings.Cut(line, " ")
		settings, imports, _ := strings.Cut(rest, " ")
		a.settings = append(a.settings, shipped.Settings(settings))
		a.programs = append(a.programs, program)
		a.usesMongoDB = a.usesMongoDB || strings.Contains(imports, "go.mongodb.org/")
		a.usesMattn = a.usesMattn || slices.Contains(strings.Fields(strings.Trim(imports, "[]\n")), mattn)
	}
	return a, err
}

func (a *application) addModule(file modFile, root string) {
	a.replacements = append(a.replacements, replacement{version{Path: file.Module.Path}, version{Path: root}})
	a.replacements = append(a.replacements, file.Replace...)
	a.excluded = append(a.excluded, file.Exclude...)
}

func (a *application) addWorkspace(ctx context.Context) error {
	path, err := goIn(ctx, a.root, "env", "GOWORK")
	if err != nil || path == "" || path == "off" {
		return err
	}
	work, err := readFile(ctx, "work", path)
	if err != nil {
		return err
	}
	a.workspace = path
	a.toolchain = cmp.Or(toolchainOf(path), a.toolchain)
	a.replacements = work.Replace
	for _, use := range work.Use {
		root := absolute(filepath.Dir(path), use.DiskPath)
		file, err := readFile(ctx, "mod", filepath.Join(root, "go.mod"))
		if err != nil {
			return err
		}
		if root != filepath.Join(a.root, Folder) {
			a.addModule(file, root)
		}
	}
	return nil
}

var toolchainLine = regexp.MustCompile(`(?m)^\s*toolchain\s+([^\s/]+)`)

// toolchainOf reads that line of a go.work file, which "go work edit -json" leaves out.
func toolchainOf(path string) string {
	text, _ := os.ReadFile(path) // the go command has just read it
	if match := toolchainLine.FindSubmatch(text); match != nil {
		return string(match[1])
	}
	return ""
}
