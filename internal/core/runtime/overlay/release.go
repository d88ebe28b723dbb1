package overlay

// A simrun and a simtest of different releases. The harness works only with its own patch of the
// runtime, so the release that the module requires always makes the overlay.

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"runtime"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
)

// ownPackage is the import path of this package.
const ownPackage = harness + "/internal/core/runtime/overlay"

const otherSimrun = "the simrun that has built the test is of another release of Fencepost than the one in go.mod"

// Under simrun test, a package needs no TestMain, so this cannot wait for Rebuild.
func init() {
	if !hasOtherPatch() || os.Getenv(fallbackVariable) != "" {
		return
	}
	if _, isGoTest := parentArguments(); isGoTest {
		rebuildAndExit()
	}
}

// hasOtherPatch reports whether the running test has the runtime of another release.
func hasOtherPatch() bool {
	if hooks.Runtime != nil {
		return false
	}
	_, isPatched := reflect.TypeFor[*runtime.Frames]().MethodByName("SimHooks")
	return isPatched
}

// withoutOtherPatch takes the flags with which another release's simrun has built the running test.
// Their overlay has that release's files and the user's, and the result keeps only the latter.
func withoutOtherPatch(flags []string) ([]string, error) {
	inherited := &build{given: flags}
	if err := inherited.readOwnOverlay(); err != nil {
		return nil, err
	}
	flags = withoutFlag(flags, "overlay")
	b, err := prepare(flags, allPackages, io.Discard)
	if err != nil {
		return nil, err
	}
	index := inherited.own
	maps.DeleteFunc(index.Replace, func(path, _ string) bool {
		_, isOurs := b.files[path]
		return isOurs || strings.HasPrefix(path, filepath.Join(b.GOROOT, "src")+string(filepath.Separator))
	})
	if len(index.Replace) == 0 {
		return flags, nil
	}
	file, err := b.cache.index(index)
	return append(flags, "-overlay="+file), err
}

// otherRelease returns the source of the Fencepost that the module requires, if that needs another
// runtime than ours. Otherwise it returns "".
func (b *build) otherRelease() string {
	out, _ := b.list("-find", "-f={{.Dir}}", simtest) // the module may not use it
	folder := strings.TrimSpace(string(out))
	if !filepath.IsAbs(folder) {
		return ""
	}
	root := filepath.Dir(folder)
	types, _ := os.ReadFile(filepath.Join(root, strings.TrimPrefix(ownPackage, harness), "hooks", "types.go"))
	if strings.ReplaceAll(string(types), "\r", "") == strings.ReplaceAll(hooks.Source, "\r", "") {
		return ""
	}
	return root
}

// askTest is a program that prints the result of another release's function Test.
const askTest = `package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"

	"` + ownPackage + `"
)

func main() {
	command, err := overlay.Test(context.Background(), os.Args[1:], os.Stderr)
	if err == nil {
		err = json.NewEncoder(os.Stdout).Encode(map[string][]string{"Args": command.Args, "Env": command.Env})
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}
`

// testOfRelease is Test, as the release in the given folder does it.
func (b *build) testOfRelease(ctx context.Context, root string, arguments []string, progress io.Writer) (*exec.Cmd, error) {
	folder, err := os.MkdirTemp("", "fencepost-release-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(folder)
	program, err := b.buildAskTest(ctx, root, folder)
	if err != nil {
		const format = "fencepost: simrun cannot make the deterministic runtime of the Fencepost in %s, which is of " +
			"another release. Only tests that call simtest.Main get it: %v\n"
		fmt.Fprintf(progress, format, root, err)
		return exec.CommandContext(ctx, "go", append([]string{"test", "-vet=off"}, arguments...)...), nil
	}
	ask := exec.CommandContext(ctx, program, arguments...)
	ask.Stderr = progress
	out, err := ask.Output()
	var answer struct{ Args, Env []string }
	if err == nil {
		err = json.Unmarshal(out, &answer)
	}
	if err != nil {
		return nil, fmt.Errorf("preparing the build with the Fencepost in %s: %w", root, err)
	}
	command := exec.CommandContext(ctx, answer.Args[0], answer.Args[1:]...)
	command.Env = answer.Env
	return command, nil
}

// buildAskTest builds in a copy of the release's packages for the runtime. Those import only the
// standard library, so nothing has to be downloaded.
func (b *build) buildAskTest(ctx context.Context, root, folder string) (program string, err error) {
	packages := filepath.Dir(filepath.FromSlash(strings.TrimPrefix(ownPackage, harness)))
	if err := os.CopyFS(filepath.Join(folder, packages), os.DirFS(filepath.Join(root, packages))); err != nil {
		return "", err
	}
	files := map[string]string{"go.mod": "module " + harness + "\n\ngo 1.26\n", "main.go": askTest}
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
