package overlay

// Building a package's unchanged tests with the harness. The overlay adds the harness to the
// standard library, so the module needs no requirement and keeps its versions, vendored or not.

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"
)

// HarnessSource has package simtest and what it imports. The module's root package sets it.
var HarnessSource fs.FS

// stdHarness is the harness's import path in the standard library.
const stdHarness = "fencepostsim"

// linkHarness is added to a package that the main package of every test imports. The harness's
// file is here because it compiles only with the overlay.
const (
	linkHarness  = "package testdeps\n\nimport _ \"" + stdHarness + "/simtest\"\n"
	startHarness = `package simtest

import (
	"testing"

	"` + probePackage + `"
)

func init() { testing.SimWrap = stressWrapper(probe.Reached) }
`
)

// StressBuild compiles tests for simrun stress.
type StressBuild struct {
	*build
	arguments []string
}

// TestedPackage is a package that has tests.
type TestedPackage struct {
	ImportPath, Dir string
	Standard, Own   bool // of the standard library; of a main module
	// ModuleDir is the root of its module. It is empty for a standard package.
	ModuleDir string
}

// PrepareStress sets up builds with the given flags of the go command. probes may be nil.
func PrepareStress(flags []string, probes Probes, progress io.Writer) (*StressBuild, error) {
	b, err := prepare(flags, allPackages, progress)
	if err != nil {
		return nil, err
	}
	if _, own := b.flag("toolexec"); own {
		return nil, errors.New("stress cannot be combined with the build flag -toolexec")
	} else if b.fallback != "" {
		return nil, fmt.Errorf("stress needs the deterministic runtime: %s", b.fallback)
	}
	if err := b.addHarness(); err != nil {
		return nil, err
	}
	if err := b.addProbes(probes); err != nil {
		return nil, err
	}
	file, err := b.cache.overlay(b.files)
	b.flags = append(withoutFlag(b.flags, "overlay"), "-overlay="+file)
	// Without a pattern the flags apply to the tested package, and replace those for all packages.
	own, _ := b.flag("gcflags")
	if pattern, rest, found := strings.Cut(own, "="); found && !strings.HasPrefix(pattern, "-") {
		own = rest
	}
	isolate := "-gcflags=" + strings.TrimSpace(own+" -fencepost-isolate-tests")
	return &StressBuild{b, append(slices.Clip(flags), isolate)}, err
}

// harnessFlag finds the definitions of flags. A test may link the module's own simtest too.
var harnessFlag = regexp.MustCompile(`(flag\.\w+\((?:&?\w+, )?")simtest\.`)

func (b *build) addHarness() error {
	root := b.GOROOT
	if b.program != "go" { // a link to it
		root = filepath.Dir(filepath.Dir(b.program))
	}
	root = filepath.Join(root, "src")
	b.files[filepath.Join(root, "testing", "internal", "testdeps", "sim.go")] = linkHarness
	b.files[filepath.Join(root, stdHarness, "simtest", "start.go")] = startHarness
	b.files[filepath.Join(root, filepath.FromSlash(probePackage), "probe.go")] = probeSource
	return fs.WalkDir(HarnessSource, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || strings.HasSuffix(name, "_test.go") || strings.Contains(name, "/testdata/") {
			return err
		}
		content, err := fs.ReadFile(HarnessSource, name)
		text := harnessFlag.ReplaceAllString(strings.ReplaceAll(string(content), harness, stdHarness), "${1}fencepost.")
		b.files[filepath.Join(root, stdHarness, filepath.FromSlash(name))] = text
		return err
	})
}

// Folders returns those of the toolchain, of the module cache and of our own cache.
func (s *StressBuild) Folders() []string {
	return []string{s.GOROOT, s.GOMODCACHE, string(s.cache)}
}

// Packages returns those that match the patterns and have tests. It includes each package that the
// go command cannot load, whose error Compile then reports.
func (s *StressBuild) Packages(patterns []string) (tested []TestedPackage, err error) {
	out, err := s.list(append([]string{"-find", "-json=ImportPath,Dir,Standard,Module,TestGoFiles,XTestGoFiles,Error"}, patterns...)...)
	for decoder := json.NewDecoder(bytes.NewReader(out)); err == nil && decoder.More(); {
		var p struct {
			listed
			Standard bool
			Module   struct {
				Main bool
				Dir  string
			}
			Error *struct{ Err string }
		}
		err = decoder.Decode(&p)
		if p.Error != nil || len(p.TestGoFiles)+len(p.XTestGoFiles) > 0 {
			tested = append(tested, TestedPackage{
				ImportPath: p.ImportPath, Dir: p.Dir, Standard: p.Standard, Own: p.Module.Main, ModuleDir: p.Module.Dir,
			})
		}
	}
	return tested, err
}

// Compile writes the test binary of a package.
func (s *StressBuild) Compile(ctx context.Context, importPath, binary string) error {
	arguments := slices.Concat(s.arguments, []string{"-c", "-o", binary, importPath})
	if !s.mayBeDebugged() {
		arguments = append([]string{"-ldflags=-w"}, arguments...)
	}
	// A cancelled build does not remove its work files, so they go where the caller cleans up.
	if err := os.MkdirAll(filepath.Dir(binary), 0o700); err != nil {
		return err
	}
	command := collectLess(s.test(ctx, arguments))
	command.Env = append(command.Env, "GOTMPDIR="+filepath.Dir(binary))
	if out, err := command.CombinedOutput(); err != nil {
		return fmt.Errorf("the tests of %s do not build: %w\n%s", importPath, err, bytes.TrimSpace(out))
	}
	return nil
}

// Again returns the command that builds the running test binary with the overlay, and runs it with
// the arguments.
func Again(ctx context.Context, arguments ...string) (*exec.Cmd, error) {
	info, known := debug.ReadBuildInfo()
	if !known {
		return nil, errors.New("the test has no build information")
	}
	return Test(ctx, slices.Concat(buildFlags(info.Settings, ""), []string{"."}, arguments), os.Stderr)
}
