// Package live lets a test print at once, although go test holds back the output of a named package
// until that has ended. The test appends to a file, which the command that has started go test
// follows.
package live

import (
	"os"
	"syscall"
)

// Variable names the file.
const Variable = "FENCEPOST_LIVE"

// statusMark begins a line that the next one replaces.
const statusMark = "\r"

// Print shows some lines. It reports false if no command follows this test.
func Print(text string) bool {
	name, _ := syscall.Getenv(Variable) // with os.Getenv, go test would never cache a result
	file, err := os.OpenFile(name, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return false
	}
	defer file.Close()
	_, err = file.WriteString(text + "\n")
	return err == nil
}

// Status replaces the line of progress, which only a terminal shows. An empty one removes it.
func Status(line string) bool { return Print(statusMark + line) }

// ConsoleVariable names the standard error of a plain go test, which no command follows.
const ConsoleVariable = "FENCEPOST_CONSOLE"

// Rescue shows some lines after Ctrl-C, when go test may drop the output that it has held back. It
// reports false if the test has to print them too.
func Rescue(text string) bool {
	if Print(text) {
		return true
	}
	name, _ := syscall.Getenv(ConsoleVariable)
	console, err := os.OpenFile(name, os.O_WRONLY|os.O_APPEND|syscall.O_NONBLOCK|syscall.O_NOCTTY, 0)
	if err != nil {
		return false
	}
	defer console.Close()
	if _, err := console.WriteString(text + "\n"); err != nil {
		return false
	}
	info, err := console.Stat()
	return err == nil && !info.Mode().IsRegular() // in a file, the output of go test may overwrite them
}
