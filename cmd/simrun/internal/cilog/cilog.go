// Package cilog finds the failures of Go tests in a log. It reads the output of go test, with and
// without -v and -json, and JUnit's XML.
//
// People save logs with the prefixes and colours of their CI, and cut off at either end. So the
// reader looks for the markers of package testing anywhere in a line, except in a test's own
// message, and needs none of them. It keeps only the last messages of the running tests, so a log
// of any size takes little memory.
package cilog

import (
	"bufio"
	"bytes"
	"errors"
	"io"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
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
	// IsSuite says that the symptoms are specs of Ginkgo. Spec is the end of the first one's name,
	// if the log has it.
	IsSuite bool
	Spec    string
	// OnStack has the import paths of the packages whose functions its stacks name.
	OnStack []string
	// Shuffle is the value of -test.shuffle, or zero.
	Shuffle int64

	// hasVerdict says that the log calls the test or its package failed.
	hasVerdict bool
	// isDoubtful says that another test is likelier to be at fault, or that the symptom may be text
	// which the test has printed.
	isDoubtful bool
}

// Symptom is a message of a test, a panic, a timeout or a data race.
type Symptom struct {
	finding.Identity
	// Generic says that the message is one of an assertion library, which many lines can print.
	Generic bool
	// Values is such a message with its values, in one line.
	Values string
}

const (
	// maxLine is how much of a line is read. The rest is dropped.
	maxLine = 64 << 10
	// maxFailures, maxOpenTests and maxSymptoms bound the memory.
	maxFailures, maxOpenTests, maxSymptoms = 100, 2000, 100
	// maxMessage is how much of a message is kept. Its start identifies it.
	maxMessage = 200
)

// Read returns the failures of a log, the likeliest first. It leaves out a test that fails only
// because one of its subtests does.
func Read(in io.Reader) ([]Failure, error) {
	buffered := bufio.NewReaderSize(transform.NewReader(in, unicode.BOMOverride(transform.Nop)), maxLine)
	head, _ := buffered.Peek(maxLine) // an error recurs in the next read
	l := newLog()
	var err error
	switch {
	case bytes.HasPrefix(head, []byte("\x1f\x8b")), bytes.HasPrefix(head, []byte("PK\x03\x04")):
		return nil, errors.New("the log is compressed; unpack it first")
	case isJUnit(head):
		err = readJUnit(buffered, l.text)
	default:
		err = eachLine(buffered, l.line)
	}
	return l.failures(), err
}

// eachLine takes a lone carriage return for the end of a line too.
func eachLine(in *bufio.Reader, use func(line string)) error {
	atStart := true
	for {
		chunk, err := in.ReadSlice('\n')
		isCut := errors.Is(err, bufio.ErrBufferFull)
		for part := range bytes.SplitSeq(bytes.TrimRight(chunk, "\r\n"), []byte("\r")) {
			if atStart {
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
