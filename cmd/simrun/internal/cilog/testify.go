package cilog

// The messages of testify.

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/text/clip"
)

// assertion is a message of testify, which has a label before each of its parts.
type assertion struct {
	at finding.Lines
	// headline is the first line of the part "Error", and column is where that begins in its line.
	headline string
	column   int
	// awaitsCause says that the next line has the error which the headline announces.
	awaitsCause bool
	// inError says that the next lines have the values of the part "Error".
	inError bool
	failure *Failure
}

var (
	label     = regexp.MustCompile(`\s(Error Trace|Error|Test|Messages):\s+(\S.*)$`)
	traceLine = regexp.MustCompile(`(\S+\.go):(\d+)`)
)

// assertionLine reports whether a line is a part of a message of testify.
func (p *reader) assertionLine(line string) bool {
	a := p.assertion
	if a == nil && !strings.Contains(line, "Error Trace:") {
		return false
	}
	m := label.FindStringSubmatchIndex(" " + line)
	if m == nil {
		if a != nil && a.awaitsCause && len(line) > a.column {
			a.awaitsCause = false
			a.refine(a.headline + " " + strings.TrimSpace(line[a.column:]))
			return true
		}
		if a != nil && a.inError && len(line) > a.column {
			a.addValues(line[a.column:])
		}
		return false
	}
	if a != nil {
		a.inError = false
	}
	name, value := line[m[2]-1:m[3]-1], strings.TrimSpace(line[m[4]-1:])
	switch {
	case name == "Error Trace":
		if trace := traceLine.FindStringSubmatch(value); trace != nil && (a == nil || a.failure != nil) {
			p.assertion = &assertion{at: lineAt(trace[1], trace[2])} // the log lacks the line before
		}
	case a == nil:
		return false
	case name == "Error" && a.failure == nil:
		a.headline = value
		a.column = m[4] - 1
		a.awaitsCause = value == "Received unexpected error:"
		a.failure = p.record(p.current.test)
		a.inError = !slices.ContainsFunc(a.failure.Symptoms, func(s Symptom) bool { return s.At == a.at }) // as in a loop
		a.failure.add(Symptom{Identity: finding.Identity{Kind: finding.AnAssertion, Message: strings.TrimRight(value, ": "), At: a.at}, Generic: true})
		p.failed.add(a.failure) // the log may end before the test does
	case name == "Test" && a.failure != nil && a.failure.Test == "":
		a.failure.Test = clip.To(value, maxMessage)
	}
	return true
}

// addValues takes a further line of the part "Error".
func (a *assertion) addValues(line string) {
	i := slices.IndexFunc(a.failure.Symptoms, func(s Symptom) bool { return s.Generic && s.At == a.at })
	if i < 0 {
		return
	}
	s := &a.failure.Symptoms[i]
	words := strings.Fields(cmp.Or(s.Values, a.headline) + " " + line)
	s.Values = clipped(strings.Join(words, " "))
	a.inError = len(strings.Join(words, " ")) <= maxMessage
}

// refine replaces the message of the assertion with one that is not generic.
func (a *assertion) refine(message string) {
	a.failure.Symptoms = slices.DeleteFunc(a.failure.Symptoms, func(s Symptom) bool { return s.Generic && s.At == a.at })
	a.failure.add(Symptom{Identity: finding.Identity{Kind: finding.AnAssertion, Message: message, At: a.at}})
}
