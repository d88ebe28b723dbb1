// Command rewriter gives each simulated process its own package variables. The go command runs it
// with -toolexec. It rewrites a package's source on the way to the compiler, so Go's build cache,
// build tags, vendoring and coverage need no support here.
//
// A use of the variable x becomes (*_simVar(&x, _simIndex_x)): the copy of the calling process, or
// x itself outside an isolated process. Each package also registers the functions that repeat its
// initialization. The other half is _std/runtime/sim_globals.go.
//
// Package overlay embeds this source and builds it with the user's toolchain, whose export data it
// reads. It therefore imports only the standard library.
package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// version identifies this source in Go's build cache. The linker sets it.
var version string

func main() {
	err := run(os.Args[1], os.Args[2:])
	if failed, is := errors.AsType[*exec.ExitError](err); is {
		os.Exit(max(1, failed.ExitCode()))
	} else if err != nil {
		fmt.Fprintln(os.Stderr, "fencepost:", err)
		os.Exit(1)
	}
}

func run(tool string, arguments []string) error {
	if strings.TrimSuffix(filepath.Base(tool), ".exe") != "compile" {
		return execute(tool, arguments, os.Stdout)
	}
	if len(arguments) == 1 && arguments[0] == "-V=full" {
		out, err := exec.Command(tool, arguments...).Output()
		fmt.Printf("%s fencepost=%s\n", bytes.TrimSpace(out), version)
		return err
	}
	isolates := slices.Contains(arguments, isolateTests)
	arguments = slices.DeleteFunc(arguments, func(a string) bool { return a == isolateTests })
	c := parseCompilation(arguments)
	c.isolatesTests = isolates
	if c.path == unixPackage {
		hooked, err := hookUnix(c)
		if err != nil {
			return err
		}
		return execute(tool, hooked, os.Stdout)
	}
	if len(c.files) == 0 || policyFor(c).ignores(c.files) {
		return execute(tool, arguments, os.Stdout)
	}
	return compile(tool, c)
}

// compile falls back to the original source, so that users see the compiler's own errors.
func compile(tool string, c *compilation) error {
	var output bytes.Buffer
	attempt := func(arguments []string, err error) error {
		if output.Reset(); err != nil {
			return err
		}
		return execute(tool, arguments, &output)
	}
	if failure := attempt(rewritePackage(c)); failure != nil {
		if output.Len() > 0 {
			failure = errors.New(output.String())
		}
		if attempt(markShared(c, failure)) != nil {
			return execute(tool, slices.Concat(c.flags, c.files), os.Stdout)
		}
	}
	_, err := output.WriteTo(os.Stdout)
	return err
}

func execute(tool string, arguments []string, output io.Writer) error {
	command := exec.Command(tool, arguments...)
	command.Stdin, command.Stdout, command.Stderr = os.Stdin, output, os.Stderr
	if output != io.Writer(os.Stdout) {
		command.Stderr = output
	}
	return command.Run()
}
