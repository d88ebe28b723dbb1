// Package shell builds command lines that users can paste into a POSIX shell.
package shell

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"strings"
)

const module = "github.com/fencepost-sim/fencepost"

var plain = regexp.MustCompile(`^[\w@%+:,./-][\w@%+=:,./-]*$`)

// Quote returns the word as one argument.
func Quote(word string) string {
	if plain.MatchString(word) {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}

// Join quotes the words and joins them.
func Join(words ...string) string {
	quoted := make([]string, len(words))
	for i, word := range words {
		quoted[i] = Quote(word)
	}
	return strings.Join(quoted, " ")
}

// RunPattern returns the value of go test's -run flag that selects exactly these tests, named as
// by testing.T.Name. It is not quoted for the shell.
func RunPattern(tests ...string) string {
	patterns := make([]string, len(tests))
	for i, test := range tests {
		patterns[i] = "^" + strings.ReplaceAll(regexp.QuoteMeta(test), "/", "$/^") + "$"
	}
	return strings.Join(patterns, "|")
}

// Simrun returns a command line that runs simrun with the arguments, on this machine.
func Simrun(args ...string) string { return strings.TrimSpace(simrun() + " " + Join(args...)) }

func simrun() string {
	const program = module + "/cmd/simrun"
	info, _ := debug.ReadBuildInfo()
	running := info != nil && info.Path == program && !strings.HasSuffix(os.Args[0], ".test")
	dir, _ := os.Getwd()
	root, goMod := findModule(dir)
	switch checkout := ownModule.MatchString(goMod); {
	case checkout && (root == dir || !running): // tests are started from the root
		return "go run ./cmd/simrun"
	case checkout:
		return "go run " + program
	case running && !strings.Contains(os.Args[0], "go-build"):
		return Quote(os.Args[0])
	case strings.Contains(goMod, program): // a tool directive
		return "go tool simrun"
	}
	if _, err := exec.LookPath("simrun"); err == nil || !running {
		return "simrun"
	}
	if info.Main.Sum != "" { // "go run" leaves no installed binary
		return "go run " + program + "@" + info.Main.Version
	}
	return "go run " + program
}

// LauncherVariable is set for the tests that the command simtest starts.
const LauncherVariable = "FENCEPOST_LAUNCHER"

// Launcher is Simrun for the command simtest.
func Launcher(args ...string) string {
	const program = module + "/cmd/simtest"
	dir, _ := os.Getwd()
	if _, goMod := findModule(dir); strings.Contains(goMod, program) { // a tool directive
		return "go tool simtest " + Join(args...)
	}
	return "go run " + program + " " + Join(args...)
}

var ownModule = regexp.MustCompile(`(?m)^module ` + regexp.QuoteMeta(module) + `\s*$`)

// InCheckout reports whether the working directory is in Fencepost's own module.
func InCheckout() bool {
	dir, _ := os.Getwd()
	_, goMod := findModule(dir)
	return ownModule.MatchString(goMod)
}

func findModule(dir string) (root, goMod string) {
	for ; ; dir = filepath.Dir(dir) {
		text, err := os.ReadFile(filepath.Join(dir, "go.mod"))
		if err == nil || dir == filepath.Dir(dir) {
			return dir, string(text)
		}
	}
}
