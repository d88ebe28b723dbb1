package simtest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"reflect"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/revision"
	"github.com/fencepost-sim/fencepost/internal/core/text/redact"
	"github.com/fencepost-sim/fencepost/internal/core/world/simdisk"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
)

// Program is an unmodified Go program for [World.Exec] or [World.Command]. Set either Main or
// Package.
//
// Each incarnation has its own package variables, but these stay shared:
//
//   - Variables of test files, so that processes can report to checks. A check sees no process's
//     own variables.
//   - The values of sentinel errors without state, so that errors.Is works in checks. A process
//     that assigns to such a variable changes only its own.
//   - Embedded files, unexported variables that never change, and dependencies' large constant
//     tables.
//   - The rest of the standard library, such as an assignment to time.Local. Also Fencepost,
//     MongoDB's driver and a few more modules.
//   - The state of C code, and a package that cannot be rewritten. The result names both.
//   - Variables that assembly or go:linkname refers to. The result names a write to one of your
//     module's.
type Program struct {
	// Main is the program's main function, if the test can name it.
	Main func()
	// Package is the import path of a main package. Write it as a string literal in a test file of
	// this package: the build finds it there, and links the program into the test. For a program of
	// another module, run "go get -tool" with that path first, and copy that module's replace
	// directives.
	Package string
	// Args are the command-line arguments, without the program's name.
	Args []string
	// Env is the environment, as KEY=VALUE. Nothing is inherited from the test. Under World.Exec,
	// simmongo.ProgramURI in a value or in Args stands for the address of the world's MongoDB.
	Env []string
	// Dir is a folder of your machine, such as "..", in which a program of World.Exec starts. It
	// can read its templates and migrations there, and a write changes only its own copy. By
	// default it starts in an empty folder. Dir needs Linux.
	Dir string
}

// Exec adds a process that runs a whole program. Each incarnation starts as a real one does, with
// its own package variables, init functions, flags, environment and default logger. That holds for
// the program's dependencies too. Variables of test files stay shared, and checks see none of a
// process's variables.
//
// The process ends when main returns or calls os.Exit. After a crash, a panic or an exit status
// other than 0, it restarts. What it prints appears in the timeline. A run waits for main to
// return, so a world of servers should say when it is done, with [World.Until].
//
// Exec needs the deterministic runtime; see [Main].
func (w *World) Exec(name string, program Program) {
	w.execOneOf(name, []crashtable.Program{crashtable.Program(program)}, func() int { return 0 })
}

// execOneOf implements crashtable.Test.Exec.
func (w *World) execOneOf(name string, programs []crashtable.Program, pick func() int) {
	var starts []func(*Process) error
	for i, program := range programs {
		start, main := w.starter(name, Program(program))
		starts = append(starts, start)
		if i == 0 {
			w.addReplica(name, reflect.ValueOf(main))
		}
	}
	w.ordinary, w.programs = true, append(w.programs, name)
	w.addProcess(name, func(_ context.Context, p *Process) error {
		if i := pick(); i >= 0 {
			return starts[i](p)
		}
		return nil
	})
}

// starter returns the function that runs a program in a process, and the program's main function.
func (w *World) starter(name string, program Program) (start func(*Process) error, main func()) {
	image, err := program.image()
	folder, folderErr := program.folder()
	if err = cmp.Or(err, folderErr); err != nil {
		w.refuse(fmt.Errorf("World.Exec(%q): %w", name, err))
	}
	rememberSecrets(program.Env)
	main = program.Main
	if main == nil {
		main = image.Main
	}
	w.sdk.linked = w.sdk.linked || image.Asserts()
	return func(p *Process) error {
		expand := func(list ...string) []string {
			list = slices.Clone(list)
			for i, text := range list {
				list[i] = p.plugin.Expand(text)
			}
			return list
		}
		args := append([]string{commandName(image.Path)}, expand(program.Args...)...)
		env := append([]string{"HOSTNAME=" + name}, expand(program.Env...)...)
		if err := simos.Current().ExecIn(folder, image, args, env); err != nil {
			return err
		}
		main()
		return nil
	}, main
}

// Command lets a Go program stand for a command that processes start with os/exec, such as "git".
// The name is that of the file, in any folder. The program gets the caller's arguments after
// Program.Args, and its environment, folder, standard streams and signals. The caller gets the exit
// status. As under [World.Exec], each start has its own package variables.
//
// A subprocess shares the host, the files and the faults of its process, and ends with it. Command
// needs Linux and the deterministic runtime. Program.Env overrides the caller's variables. The
// built-in println bypasses the command's streams.
func (w *World) Command(name string, program Program) {
	image, err := program.image()
	switch {
	case name == "" || strings.Contains(name, "/"):
		err = errors.New("name must be a file name without a folder")
	case program.Dir != "":
		err = errors.New("a command starts in its caller's folder, so it has no Program.Dir")
	case err == nil && !simdisk.Supported:
		err = errors.New("subprocesses are simulated on Linux only")
	}
	if err != nil {
		w.refuse(fmt.Errorf("World.Command(%q): %w", name, err))
	}
	command := simos.Command{Image: image, Main: program.Main, Args: program.Args, Env: program.Env}
	if command.Main == nil {
		command.Main = image.Main
	}
	w.stores.kernel.AddCommand(name, command)
}

// folder returns the absolute path of Dir, or "".
func (p Program) folder() (path string, err error) {
	if p.Dir == "" {
		return "", nil
	}
	if !simdisk.Supported {
		return "", errors.New("Program.Dir needs Linux, where files are simulated")
	}
	var info os.FileInfo
	if path, err = filepath.Abs(p.Dir); err == nil {
		info, err = os.Stat(path)
	}
	switch {
	case err != nil:
		return "", fmt.Errorf("Program.Dir: %w", err)
	case !info.IsDir():
		return "", fmt.Errorf("Program.Dir: %s is not a folder", path)
	}
	return path, nil
}

func (p Program) image() (*simos.Image, error) {
	if i := slices.IndexFunc(p.Env, func(entry string) bool { return strings.Index(entry, "=") < 1 }); i >= 0 {
		return nil, fmt.Errorf("Program.Env[%d] is not of the form KEY=VALUE", i) // it may be a secret
	}
	if (p.Main == nil) == (p.Package == "") {
		return nil, errors.New("set exactly one of Program.Main and Program.Package")
	}
	if err := needRewriter(); err != nil {
		return nil, err
	}
	if p.Main != nil {
		return simos.ImageOf(p.Main)
	}
	image, err := simos.LoadImage(p.Package, false)
	switch {
	case err != nil:
		return nil, fmt.Errorf("%w. Program.Package must be the full import path of a main package that \"go list\" finds, "+
			"written as one string literal in a test file of this package. "+
			"For another module's program, run: go get -tool %s", err, p.Package)
	case image.Main == nil:
		return nil, fmt.Errorf("%s is not a main package; give a function of it as Program.Main", p.Package)
	}
	return image, nil
}

func needRewriter() error {
	switch {
	case !simos.Available():
		return errors.New("isolated processes need the deterministic runtime: " + missingRuntime())
	case !simos.Rewritten():
		return errors.New("isolated processes cannot be combined with the build flag -toolexec")
	}
	return nil
}

var majorVersion = regexp.MustCompile(`/v\d+$`)

// commandName is what go build would call the executable.
func commandName(importPath string) string {
	return path.Base(majorVersion.ReplaceAllString(strings.TrimSuffix(revision.Original(importPath), "_test"), ""))
}

// imageToIsolate returns the packages of which a main function gets its own variables. The main
// functions of a crash table only call the test's adapter, so they need what the tests import.
func (w *World) imageToIsolate(main func(context.Context, *Process) error) (*simos.Image, error) {
	image, err := simos.ImageOf(main)
	if !w.isolateAll && w.table.run == nil {
		return image, err
	}
	if err == nil {
		return simos.LoadImage(image.Path, true)
	}
	// The function is Fencepost's own, and those packages have no image.
	if info, ok := debug.ReadBuildInfo(); ok {
		tested := strings.TrimSuffix(info.Path, ".test")
		for _, path := range []string{tested, tested + "_test"} {
			if image, err := simos.LoadImage(path, true); err == nil {
				return image, nil
			}
		}
	}
	return nil, err
}

// isolated wraps the main function of World.Go for Options.Isolate.
func (w *World) isolated(main func(context.Context, *Process) error) func(context.Context, *Process) error {
	if err := needRewriter(); err != nil {
		w.refuse(fmt.Errorf("Options.Isolate: %w", err))
	}
	image, err := w.imageToIsolate(main)
	if err != nil {
		w.refuse(fmt.Errorf("Options.Isolate: %w", err))
	}
	env := os.Environ()
	return func(ctx context.Context, p *Process) error {
		simos.Current().Boot(image, []string{commandName(image.Path)}, env)
		return main(ctx, p)
	}
}

// rememberSecrets masks the secrets of an environment wherever a program prints or stores them. A
// plain word such as "postgres" is a placeholder, whose mask would garble the output.
func rememberSecrets(environment []string) {
	secrets := slices.DeleteFunc(slices.Clone(environment), func(entry string) bool {
		name, value, _ := strings.Cut(entry, "=")
		return !redact.IsSecretName(name) || strings.Trim(value, "abcdefghijklmnopqrstuvwxyz") == "" || strings.ContainsAny(value, "@ ")
	})
	if len(secrets) > 0 && simos.Available() {
		simos.Outside(func() { redact.RememberEnvironment(secrets) })
	}
}
