package confirm

// The module that gets the delays. The go command refuses to overlay a file in the module cache, so
// such a module is replaced by a copy, and the overlay changes go.mod to say so.

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// Module is as go list describes it.
type Module struct {
	Path    string
	Version string `json:",omitempty"`
	// Dir and GoMod are paths of this machine.
	Dir, GoMod string `json:",omitempty"`
}

// Name returns the path and the version.
func (m Module) Name() string { return strings.TrimSpace(m.Path + " " + m.Version) }

// project is what the go command says of the current folder.
type project struct {
	GOMOD, GOWORK, GOMODCACHE, GOROOT string
	modules                           map[string]Module // by the folder of each package of the test
}

// goCommand keeps its work files in TempDir, since a cancelled command does not remove them.
func (t Test) goCommand(ctx context.Context, arguments ...string) ([]byte, error) {
	var problems bytes.Buffer
	command := exec.CommandContext(ctx, "go", arguments...)
	command.Env = append(command.Environ(), "GOTMPDIR="+t.TempDir)
	command.Stderr = &problems
	out, err := command.Output()
	if err != nil {
		lines := strings.Split(strings.TrimSpace(problems.String()), "\n")
		return nil, fmt.Errorf("go %s: %w: %s", arguments[0], err, lines[min(1, len(lines)-1)]) // the first names the package
	}
	return out, nil
}

func loadProject(ctx context.Context, f Test) (p project, err error) {
	out, err := f.goCommand(ctx, "env", "-json", "GOMOD", "GOWORK", "GOMODCACHE", "GOROOT")
	if err = errors.Join(err, json.Unmarshal(out, &p)); err != nil {
		return p, err
	}
	p.modules = map[string]Module{}
	out, err = f.goCommand(ctx, append(append([]string{"list", "-test", "-deps", "-json=Dir,ImportPath,Module"}, f.BuildFlags...), f.ImportPath)...)
	for decoder := json.NewDecoder(bytes.NewReader(out)); err == nil && decoder.More(); {
		var listed struct {
			Dir, ImportPath string
			Module          Module
		}
		err = decoder.Decode(&listed)
		if m := &listed.Module; m.Path == "" {
			m.Path, m.Dir = "std", filepath.Join(p.GOROOT, "src")
		} else if m.Dir == "" { // it is vendored
			m.Dir = strings.TrimSuffix(listed.Dir, filepath.FromSlash(strings.TrimPrefix(listed.ImportPath, m.Path)))
		}
		p.modules[listed.Dir] = listed.Module
	}
	return p, err
}

// moduleOf returns the one module that has all the files.
func (p project) moduleOf(files sources) (m Module, err error) {
	for path := range files {
		other, known := p.modules[filepath.Dir(path)]
		if !known || m.Path != "" && other.Path != m.Path {
			return m, errors.New("its switches are in more than one module")
		}
		m = other
	}
	return m, nil
}

// outsideCache returns files that may be overlaid. If need be it copies their module into folder.
func (p project) outsideCache(files sources, m Module, folder string) (sources, error) {
	if !strings.HasPrefix(m.Dir, p.GOMODCACHE+string(filepath.Separator)) {
		return files, nil
	}
	copied := filepath.Join(folder, "module")
	if _, err := os.Stat(copied); errors.Is(err, fs.ErrNotExist) {
		goMod, err := os.ReadFile(m.GoMod) // an old module has none in its folder
		if err = errors.Join(err, os.CopyFS(copied, os.DirFS(m.Dir))); err != nil {
			return nil, err
		}
		if err := os.WriteFile(filepath.Join(copied, "go.mod"), goMod, 0o600); err != nil {
			return nil, err
		}
	}
	main := p.GOMOD
	if p.GOWORK != "" && p.GOWORK != "off" {
		main = p.GOWORK
	}
	content, err := os.ReadFile(main)
	moved := sources{main: fmt.Sprintf("%s\nreplace %s %s => %q\n", content, m.Path, m.Version, copied)}
	for path, content := range files {
		moved[filepath.Join(copied, strings.TrimPrefix(path, m.Dir))] = content
	}
	return moved, err
}
