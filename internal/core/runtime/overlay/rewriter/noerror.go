package main

import (
	"fmt"
	"os"
	"regexp"
	"slices"
)

// unixPackage makes the system calls that cannot fail in assembly of its own, which the overlay's
// hook in package syscall does not see.
const unixPackage = "golang.org/x/sys/unix"

// unhooked matches those of them that a simulation must answer. None takes a pointer.
var unhooked = regexp.MustCompile(`\b(?:Raw)?SyscallNoError\((SYS_(?:EXIT_GROUP|GETPID|SYNC|UMASK),)`)

const hookedCall = `package unix

import "syscall"

func _simNoError(trap, a1, a2, a3 uintptr) (r1, r2 uintptr) {
	r1, r2, _ = syscall.Syscall(trap, a1, a2, a3)
	return r1, r2
}
`

// hookUnix returns the compiler's arguments for unixPackage.
func hookUnix(c *compilation) ([]string, error) {
	replaced := map[string]string{}
	for _, name := range c.files {
		text, err := os.ReadFile(name)
		if err != nil {
			return nil, err
		}
		if unhooked.Match(text) {
			replaced[name] = fmt.Sprintf("//line %s:1:1\n%s", name, unhooked.ReplaceAll(text, []byte("_simNoError($1")))
		}
	}
	if len(replaced) == 0 { // not Linux
		return slices.Concat(c.flags, c.files), nil
	}
	return c.arguments(hookedCall, replaced)
}
