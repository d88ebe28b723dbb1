package cilog

// JUnit's XML, as gotestsum and go-junit-report write it. A failure has the text of go test.

import (
	"bufio"
	"bytes"
	"encoding/xml"
	"errors"
	"io"
	"regexp"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/text/ansi"
)

var junitElement = regexp.MustCompile(`<test(?:suites?|case)(?:\s+[\w:-]+=|>\s*<)`)

// isJUnit reports whether one of JUnit's elements comes before any output of go test.
func isJUnit(head []byte) bool {
	element := junitElement.FindIndex(head)
	if element == nil {
		return false
	}
	before := head[:element[0]]
	return !testSpeaks.Match(before) && !testEnds.Match(before) && !bytes.Contains(before, []byte(`"Action"`)) &&
		(bytes.Contains(head, []byte("<testcase")) || !testEnds.Match(head))
}

// xmlText replaces the control characters that XML forbids, which a test may have printed.
type xmlText struct{ io.Reader }

func (r xmlText) Read(into []byte) (int, error) {
	n, err := r.Reader.Read(into)
	for i, b := range into[:n] {
		if b < ' ' && b != '\n' && b != '\r' && b != '\t' {
			into[i] = ' '
		}
	}
	return n, err
}

// readJUnit takes a syntax error for the place at which the file was cut off.
func readJUnit(in *bufio.Reader, p *reader) error {
	head, _ := in.Peek(maxLine) // an error recurs in the next read
	if _, err := in.Discard(junitElement.FindIndex(head)[0]); err != nil {
		return err
	}
	decoder := xml.NewDecoder(xmlText{in})
	decoder.Strict = false
	var testCase testID
	inFailure := false
	for {
		token, err := decoder.RawToken()
		if _, isCut := errors.AsType[*xml.SyntaxError](err); isCut || err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
		switch t := token.(type) {
		case xml.StartElement:
			if t.Name.Local == "testcase" {
				testCase = testID{pkg: attribute(t, "classname"), test: attribute(t, "name")}
			}
			if t.Name.Local == "failure" || t.Name.Local == "error" {
				inFailure = true
				p.beginCase(testCase)
			}
		case xml.CharData:
			if inFailure {
				for line := range strings.Lines(string(t)) {
					p.line(ansi.Strip(strings.TrimRight(line, "\r\n")))
				}
			}
		case xml.EndElement:
			inFailure = false
			p.endOutput()
		}
	}
}

var isTestName = regexp.MustCompile(`^` + testName)

// beginCase begins the text of a failure. The writers invent a case for a failure outside any test.
func (p *reader) beginCase(id testID) {
	if id.test == "TestMain" || !isTestName.MatchString(id.test) {
		p.enter(id.pkg, "")
		return
	}
	p.beginGroup(id, true)
}

func attribute(element xml.StartElement, name string) string {
	for _, a := range element.Attr {
		if a.Name.Local == name {
			return a.Value
		}
	}
	return ""
}
