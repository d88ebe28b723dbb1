package overlay

// The go command that has started the running test. Some of its flags change what is built, and
// are not in the binary's build information.

import (
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
)

func parentFile(name string) string { return fmt.Sprintf("/proc/%d/%s", os.Getppid(), name) }

// parentArguments returns the arguments after "go test", if that is the parent process.
func parentArguments() (arguments []string, isGoTest bool) {
	var words []string
	if text, err := os.ReadFile(parentFile("cmdline")); err == nil {
		words = strings.Split(strings.TrimSuffix(string(text), "\x00"), "\x00")
	} else if runtime.GOOS == "windows" {
		query := fmt.Sprintf("(Get-CimInstance Win32_Process -Filter 'ProcessId=%d').CommandLine", os.Getppid())
		text, _ = exec.Command("powershell", "-NoProfile", "-Command", query).Output() // then it is unknown
		words = splitQuoted(string(text))
	} else {
		text, _ = exec.Command("ps", "-ww", "-o", "args=", "-p", fmt.Sprint(os.Getppid())).Output() // likewise
		words = strings.Fields(string(text))
	}
	verb := slices.Index(words, "test")
	isGo := func(word string) bool { return strings.TrimSuffix(filepath.Base(word), ".exe") == "go" }
	return words[verb+1:], verb > 0 && slices.ContainsFunc(words[:verb], isGo)
}

// parentFolder returns the folder of the parent process as it spells it, or else the test's own.
func parentFolder() string {
	folder, err := os.Readlink(parentFile("cwd"))
	if err != nil {
		out, _ := exec.Command("lsof", "-a", "-d", "cwd", "-Fn", "-p", fmt.Sprint(os.Getppid())).Output() // then it is unknown
		if _, name, found := strings.Cut(string(out), "\nn"); found {
			return strings.TrimSpace(name)
		}
		folder, _ = filepath.Abs(".") // go test has just entered it
	}
	environment, _ := os.ReadFile(parentFile("environ")) // without it, no symbolic link is seen
	for entry := range strings.SplitSeq(string(environment), "\x00") {
		if spelled, is := strings.CutPrefix(entry, "PWD="); is {
			if resolved, _ := filepath.EvalSymlinks(spelled); resolved == folder {
				return spelled
			}
		}
	}
	return folder
}

// unrecordedFlags returns those flags of a go command in a folder that its binaries do not record,
// in a form that holds in any folder. Only -trimpath keeps -ldflags from the record.
func unrecordedFlags(arguments []string, folder func() string, trimmed bool) (flags []string) {
	for _, a := range parseArguments(arguments) {
		switch {
		case a.name == "mod", a.name == "covermode", a.name == "ldflags" && trimmed:
		case a.name == "modfile":
			a.value = absolute(a.value, folder())
		case a.name == "overlay":
			a.value = absoluteOverlay(a.value, folder())
		default:
			continue
		}
		flags = append(flags, "-"+a.name+"="+a.value)
	}
	return flags
}

// absoluteOverlay returns a copy of an index without relative paths. If it cannot, the error recurs
// when the original is read.
func absoluteOverlay(file, folder string) string {
	if index, err := readOverlay(file, folder); err == nil {
		if c, err := openCache(); err == nil {
			if copied, err := c.index(index); err == nil {
				return copied
			}
		}
	}
	return absolute(file, folder)
}

// parentFlags is unrecordedFlags for the running test.
func parentFlags(trimmed bool) []string {
	arguments, isGoTest := parentArguments()
	if !isGoTest {
		return nil
	}
	goflags, _ := goOutput("env", "GOFLAGS") // an error recurs in the build
	return unrecordedFlags(append(splitQuoted(string(goflags)), arguments...), parentFolder, trimmed)
}

// tellUser writes where it is seen at once. With a list of packages, go test holds a test's output
// back until it ends, so the text goes to the terminal or the pipe of the go command if it can.
func tellUser(text string) {
	var to io.Writer = os.Stderr
	info, err := os.Stat(parentFile("fd/2"))
	if _, isGoTest := parentArguments(); isGoTest && err == nil && info.Mode()&(fs.ModeCharDevice|fs.ModeNamedPipe) != 0 {
		if stderr, err := os.OpenFile(parentFile("fd/2"), os.O_WRONLY|syscall.O_NONBLOCK|syscall.O_NOCTTY, 0); err == nil {
			defer stderr.Close()
			to = stderr
		}
	}
	fmt.Fprint(to, text)
}

// consoleVariable is live.ConsoleVariable. This package cannot import live, since the simrun of
// another release builds it from a copy of only the runtime's folder.
const consoleVariable = "FENCEPOST_CONSOLE"

// parentConsole returns the file through which a test reaches the user of go test, or "".
func parentConsole() string {
	if runtime.GOOS != "linux" {
		return "/dev/tty"
	}
	if _, isGoTest := parentArguments(); isGoTest {
		return parentFile("fd/2")
	}
	return ""
}
