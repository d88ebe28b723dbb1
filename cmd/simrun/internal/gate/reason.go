package gate

import (
	"cmp"
	"fmt"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/text/textfile"
)

const noReason = "no message"

var (
	panics = regexp.MustCompile(`(?m)^(panic|fatal error): .*`)
	// message matches what one call of t.Log or t.Error prints: file, line, text, further lines.
	message  = regexp.MustCompile(`(?m)^ {4}([^\s:/]+\.go):(\d+): (.*)((?:\n {8}.*)*)`)
	logCall  = regexp.MustCompile(`\.Logf?\(`)
	failCall = regexp.MustCompile(`\.(Error|Fatal|Skip)f?\(|\b(assert|require)\.`)
)

// reason picks the line of a test's output that says why it failed. go test prints logs and errors
// alike, so it reads the source line to distinguish them.
func reason(output, folder string) string {
	if panicked := panics.FindString(output); panicked != "" {
		return panicked
	}
	last, messages := "", message.FindAllStringSubmatch(output, -1)
	for _, m := range messages {
		text := cmp.Or(strings.TrimSpace(m[3]), strings.Join(strings.Fields(m[4]), " "))
		text = fmt.Sprintf("%s:%s: %s", m[1], m[2], text)
		switch source := sourceLine(filepath.Join(folder, m[1]), m[2]); {
		case logCall.MatchString(source), strings.HasPrefix(m[3], "faults tried: "):
		case failCall.MatchString(source), m[4] != "": // a helper's failure usually has details
			return text
		default:
			last = text
		}
	}
	if last != "" {
		return last
	}
	for _, line := range textfile.Lines(output) {
		if !strings.HasPrefix(line, "=== ") && !strings.HasPrefix(line, "--- ") {
			return line
		}
	}
	return noReason
}

// sourceLine is empty if the line cannot be read.
func sourceLine(path, number string) string {
	text, _ := textfile.Read(path, textfile.Plan)
	for n, line := range textfile.Lines(text) {
		if strconv.Itoa(n) == number {
			return line
		}
	}
	return ""
}
