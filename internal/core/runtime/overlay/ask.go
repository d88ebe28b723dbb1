package overlay

// Asking the release that the module requires for its go command, if simrun is of another one.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
)

// ownFolders has the folder of this package in each release, the current one first.
var ownFolders = []string{"internal/core/runtime/overlay", "internal/runtime/overlay", "internal/overlay"}

// otherRelease returns the source of the Fencepost that the module requires, if that needs another
// runtime than ours. Otherwise it returns "".
func (b *build) otherRelease() string {
	out, _ := b.list("-find", "-f={{.Dir}}", simtest) // the module may not use it
	folder := strings.TrimSpace(string(out))
	if !filepath.IsAbs(folder) {
		return ""
	}
	root := filepath.Dir(folder)
	types, _ := os.ReadFile(filepath.Join(root, ownFolders[0], "hooks", "types.go"))
	if strings.ReplaceAll(string(types), "\r", "") == strings.ReplaceAll(hooks.Source, "\r", "") {
		return ""
	}
	return root
}

// askProgram prints the result of another release's function Test or Compile.
const askProgram = `package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"

	%q
)

func main() {
	var command *exec.Cmd
	var err error
	replace := map[string]string{}
	if os.Args[1] == "Compile" {
		command, err = overlay.Compile(context.Background(), replace)
	} else {
		command, err = overlay.Test(context.Background(), os.Args[2:], os.Stderr)
	}
	if err == nil {
		err = json.NewEncoder(os.Stdout).Encode(map[string]any{"Args": command.Args, "Env": command.Env, "Replace": replace})
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}
`

// answer is the output of askProgram.
type answer struct {
	Args, Env []string
	Replace   map[string]string
}

func (a answer) command(ctx context.Context) *exec.Cmd {
	command := exec.CommandContext(ctx, a.Args[0], a.Args[1:]...)
	command.Env = a.Env
	return command
}

var errCannotAsk = errors.New("simrun cannot make the deterministic runtime of another release of Fencepost")

// testOfRelease is Test, as the release in the given folder does it.
func (b *build) testOfRelease(ctx context.Context, root string, arguments []string, progress io.Writer) (*exec.Cmd, error) {
	a, err := b.ask(ctx, root, progress, append([]string{"Test"}, arguments...))
	if errors.Is(err, errCannotAsk) {
		fmt.Fprintf(progress, "fencepost: %v\nfencepost: only tests that call simtest.Main get the runtime\n", err)
		return exec.CommandContext(ctx, "go", append([]string{"test", "-vet=off"}, arguments...)...), nil
	}
	if err != nil {
		return nil, err
	}
	return a.command(ctx), nil
}

// compileOfRelease is Compile, as the release in the given folder does it.
func (b *build) compileOfRelease(ctx context.Context, root string, replace map[string]string) (*exec.Cmd, error) {
	if folderOfOverlay(root) == "" {
		return exec.CommandContext(ctx, "go", "test", "-vet=off", "-c"), nil
	}
	var printed strings.Builder
	a, err := b.ask(ctx, root, &printed, []string{"Compile"})
	if err != nil {
		return nil, fmt.Errorf("%w\n%s", err, printed.String())
	}
	maps.Copy(replace, a.Replace)
	return a.command(ctx), nil
}

func (b *build) ask(ctx context.Context, root string, progress io.Writer, arguments []string) (answer, error) {
	var a answer
	folder, err := os.MkdirTemp("", "fencepost-release-")
	if err != nil {
		return a, err
	}
	defer os.RemoveAll(folder)
	program, err := b.buildAskProgram(ctx, root, folder)
	if err != nil {
		return a, fmt.Errorf("%w, in %s: %w", errCannotAsk, root, err)
	}
	ask := exec.CommandContext(ctx, program, arguments...)
	ask.Stderr = progress
	out, err := ask.Output()
	if err == nil {
		err = json.Unmarshal(out, &a)
	}
	if err != nil {
		return a, fmt.Errorf("preparing the build with the Fencepost in %s: %w", root, err)
	}
	return a, nil
}

// folderOfOverlay returns "" for a release that has no such package.
func folderOfOverlay(root string) string {
	for _, folder := range ownFolders {
		if _, err := os.Stat(filepath.Join(root, folder, "overlay.go")); err == nil {
			return folder
		}
	}
	return ""
}

// buildAskProgram builds in a copy of the release's packages for the runtime. Those import only the
// standard library, so nothing has to be downloaded.
func (b *build) buildAskProgram(ctx context.Context, root, folder string) (program string, err error) {
	overlay := folderOfOverlay(root)
	if overlay == "" {
		return "", errors.New("that release has no runtime that simrun knows")
	}
	packages := filepath.FromSlash(path.Dir(overlay))
	if err := os.CopyFS(filepath.Join(folder, packages), os.DirFS(filepath.Join(root, packages))); err != nil {
		return "", err
	}
	files := map[string]string{
		"go.mod":  "module " + harness + "\n\ngo 1.27\n",
		"main.go": fmt.Sprintf(askProgram, path.Join(harness, overlay)),
	}
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(folder, name), []byte(text), 0o600); err != nil {
			return "", err
		}
	}
	program = filepath.Join(folder, "ask"+b.hostExe())
	// With -trimpath, Go's cache hits although the folder is new.
	command := b.buildTool(ctx, folder, "-trimpath", noDebugInfo, "-o", program)
	if out, err := command.CombinedOutput(); err != nil {
		return "", fmt.Errorf("%w: %s", err, out)
	}
	return program, nil
}
