package simos

// Isolated processes, which have their own package variables, arguments and environment.

import (
	"fmt"
	"os"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/antithesis"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
	"github.com/fencepost-sim/fencepost/internal/core/world/simdisk"
)

// Image is the set of packages that a process initializes when it starts.
type Image struct {
	Path string // of the root package
	Main func() // nil unless that is a main package

	marked  []bool // by index in the runtime's list
	steps   []func()
	limits  []string
	asserts bool
}

// Rewritten reports whether the program was built with the source rewriter.
func Rewritten() bool { return Available() && len(hooks.Runtime.Packages()) > 0 }

// ImageOf returns the image of a function: its package with all imports. For a function of a test
// file those are all that the tests import.
func ImageOf[F any](function F) (*Image, error) {
	pc := reflect.ValueOf(function).Pointer()
	f := runtime.FuncForPC(pc)
	file, _ := f.FileLine(pc)
	return LoadImage(packageOf(f.Name()), strings.HasSuffix(file, "_test.go"))
}

type imageKey struct {
	path  string
	tests bool
}

var images sync.Map // *Image by imageKey

// LoadImage returns the image of a package. With tests it includes what the test files import.
func LoadImage(path string, tests bool) (*Image, error) {
	if image, cached := images.Load(imageKey{path, tests}); cached {
		return image.(*Image), nil
	}
	all, index := hooks.Runtime.Packages(), map[string]int{}
	for i, p := range all {
		index[p.Path] = i
	}
	root, linked := index[path]
	if !linked {
		return nil, fmt.Errorf("package %s is not part of this test binary", path)
	}
	image := &Image{Path: path, Main: all[root].Main, marked: make([]bool, len(all))}
	var mark func(path string)
	mark = func(path string) {
		i, rewritten := index[path]
		if !rewritten || image.marked[i] {
			return
		}
		image.marked[i] = true
		for imported := range strings.FieldsSeq(all[i].Imports) {
			mark(imported)
		}
		for imported := range strings.FieldsSeq(all[i].TestImports) {
			// A main package is imported only to be linked, except by its own external tests.
			if k, known := index[imported]; tests && known && (all[k].Main == nil || path == imported+"_test") {
				mark(imported)
			}
		}
	}
	for i, p := range all {
		if i == root || p.Always || tests && p.Tested {
			mark(p.Path)
		}
	}
	for i, p := range all {
		if image.marked[i] {
			image.asserts = image.asserts || p.Path == antithesis.Assert
			idleC := antithesis.Owns(p.Path) && strings.HasPrefix(p.Limit, "uses cgo") // it runs only within Antithesis
			if image.steps = append(image.steps, p.Steps...); p.Limit != "" && !idleC {
				image.limits = append(image.limits, "package "+p.Path+" "+p.Limit)
			}
		}
	}
	images.Store(imageKey{path, tests}, image)
	return image, nil
}

// Boot isolates the calling process, and initializes the packages of the image in it.
func (p *Process) Boot(image *Image, args, env []string) {
	p.state.Args, p.state.Env = slices.Clone(args), slices.Clone(env)
	hooks.Runtime.Isolate(&p.state, image.marked)
	for _, limit := range image.limits {
		p.kernel.NotSimulated(limit, limit)
		p.noteFilesOfC(limit)
	}
	if len(image.limits) == 0 {
		p.files.Isolate()
	}
	p.booting = true
	if p.state.Realistic {
		p.initializeTimed(image.steps)
	} else {
		for _, step := range image.steps {
			step()
		}
	}
	p.booting = false
}

// declarationOf returns the file and line of a function.
func declarationOf(function func()) string {
	pc := reflect.ValueOf(function).Pointer()
	file, line := runtime.FuncForPC(pc).FileLine(pc)
	return lineOf(runtime.Frame{File: file, Line: line})
}

// Exec is Boot for a whole program. Its output goes to the timeline, its files to its disk, and
// SIGTERM ends it unless it handles the signal.
func (p *Process) Exec(image *Image, args, env []string) {
	_ = p.ExecIn("", image, args, env) // only a folder can fail
}

// ExecIn is Exec with a working directory, or "" for the default one.
func (p *Process) ExecIn(folder string, image *Image, args, env []string) error {
	p.program, p.state.Program, p.state.Confined = true, true, simdisk.Supported
	p.setZone(env)
	p.files.Confine()
	if folder != "" {
		if err := os.Chdir(folder); err != nil {
			return err
		}
	}
	p.Boot(image, args, env)
	return nil
}

// setZone makes time.Local follow TZ. As in Go, an unknown zone is UTC.
func (p *Process) setZone(env []string) {
	for _, entry := range env {
		if name, is := strings.CutPrefix(entry, "TZ="); is {
			p.state.Zone = time.UTC
			Outside(func() {
				if zone, err := time.LoadLocation(strings.TrimPrefix(name, ":")); err == nil && zone != time.Local {
					p.state.Zone = zone
				}
			})
		}
	}
}

// wroteShared reports a write that a crash would not undo, and that other processes would see.
func (p *Process) wroteShared(variable string, pinned bool) {
	if p == p.kernel.services || p.booting || slices.Contains(p.written, variable) {
		return
	}
	p.written = append(p.written, variable)
	advice := "Set Options.Isolate, or run the program with World.Exec, to give each process its own"
	switch {
	case pinned:
		advice = "It cannot be isolated, because assembly or a linkname directive refers to it"
	case p.state.Globals != nil && p.program:
		advice = "Its package is not among the imports of that process's program"
	case p.state.Globals != nil:
		advice = "Its package is not among the imports of that process's program; Options.IsolateAll adds those of the tests"
	}
	p.kernel.NotSimulated(variable, fmt.Sprintf(
		"the package variable %s is written at %s. All processes and runs share it, and it survives a crash. %s",
		variable, callSite(callers()), advice))
}
