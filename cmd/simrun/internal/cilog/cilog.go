// Package cilog finds the failures of Go tests in a log. It reads the output of go test, with and
// without -v and -json, and JUnit's XML.
//
// People save logs with the prefixes and colours of their CI, and cut off at either end. So the
// reader looks for the markers of package testing anywhere in a line, and needs none of them. It
// keeps only the last messages of the running tests, so a log of any size takes little memory.
package cilog

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"regexp"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/text/textfile"
)

// Failure is a test that has failed. A log is only data: Locate checks it against the module.
type Failure struct {
	// Package is an import path, or the end of one. It is empty if the log does not say.
	Package string
	// Test is the full name of a test or subtest. It is empty if the log does not say.
	Test string
	// Symptoms has the messages of the test, since its failures look like its other messages.
	Symptoms []Symptom
	// Unfinished says that the log ends before the test's verdict, so the test may have passed.
	Unfinished bool
}

// Symptom is a message of a test, a panic, a timeout or a data race.
type Symptom struct {
	finding.Identity
	// Generic says that the message is one of an assertion library, which many lines can print.
	Generic bool
}

const (
	// maxLine is how much of a line is read. The rest is dropped.
	maxLine = 64 << 10
	// maxFailures, maxOpenTests and maxSymptoms bound the memory.
	maxFailures, maxOpenTests, maxSymptoms = 100, 2000, 100
	// maxMessage is how much of a message is kept. Its start identifies it.
	maxMessage = 200
)

// Read returns the failures of a log, in order. It leaves out a test that fails only because one of
// its subtests does.
func Read(in io.Reader) ([]Failure, error) {
	buffered := bufio.NewReaderSize(textfile.ToUTF8(in), maxLine)
	head, _ := buffered.Peek(maxLine) // an error recurs in the next read
	p := newReader()
	var err error
	switch {
	case bytes.HasPrefix(head, []byte("\x1f\x8b")), bytes.HasPrefix(head, []byte("PK\x03\x04")):
		return nil, errors.New("the log is compressed; unpack it first")
	case isJUnit(head):
		err = readJUnit(buffered, p)
	default:
		err = eachLine(buffered, p.logLine)
	}
	return p.failures(), err
}

// eachLine takes a lone carriage return for the end of a line too.
func eachLine(in *bufio.Reader, use func(line string)) error {
	atStart := true
	for {
		chunk, err := in.ReadSlice('\n')
		isCut := errors.Is(err, bufio.ErrBufferFull)
		for part := range bytes.SplitSeq(bytes.TrimSuffix(chunk, []byte("\n")), []byte("\r")) {
			if atStart && len(part) > 0 {
				use(string(part))
			}
			atStart = true
		}
		atStart = !isCut
		switch {
		case err == io.EOF:
			return nil
		case err != nil && !isCut:
			return err
		}
	}
}

// escapes matches colours, and the other sequences that a CI leaves in its logs.
var escapes = regexp.MustCompile("(?:\x1b|\ufffd|\\^\\[)\\[[0-9;]*[A-Za-z]")

func withoutEscapes(line string) string {
	if !strings.ContainsAny(line, "\x1b\ufffd^") {
		return line
	}
	return escapes.ReplaceAllString(line, "")
}

// event is a line of go test -json.
type event struct{ Action, Package, Test, Output string }

// logLine takes a line of text, or an event.
func (p *reader) logLine(line string) {
	line = withoutEscapes(strings.TrimPrefix(line, "\ufeff"))
	line = strings.ReplaceAll(line, "\u00a0", " ") // as in a log that was copied from a web page
	start := strings.Index(line, `{"`)
	var e event
	if start < 0 || !strings.Contains(line, `"Action"`) || json.NewDecoder(strings.NewReader(line[start:])).Decode(&e) != nil {
		p.line(line)
		return
	}
	p.enter(e.Package, e.Test)
	switch e.Action {
	case "output":
		p.line(withoutEscapes(strings.TrimRight(e.Output, "\r\n")))
	case "fail":
		p.fail(e.Test)
	case "pass", "skip":
		p.forget(e.Test)
	}
}
