package cilog

// The lines of package testing, and those of testify.

import (
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/text/clip"
)

// testID names a test. Only events and JUnit give the package with each line.
type testID struct{ pkg, test string }

// reader collects the failures from the lines of a log.
type reader struct {
	// current is the test to which the next message belongs. Its name may be empty.
	current testID
	// open has the tests that have printed a message, and are not known to have passed.
	open   map[testID]*Failure
	failed []*Failure
	// assertion is the message of testify that is being read, or nil.
	assertion *assertion
	// report is the panic or the data race that is being read, or nil.
	report *report
	// races wait for the test that package testing blames for them.
	races []*report
	// hasMarker says that a test has begun or ended in the log.
	hasMarker bool
}

func newReader() *reader { return &reader{open: map[testID]*Failure{}} }

var (
	testBegins  = regexp.MustCompile(`=== (?:RUN|CONT|NAME) +(\S*)`)
	testEnds    = regexp.MustCompile(`--- (FAIL|PASS|SKIP): (\S+)`)
	packageEnds = regexp.MustCompile(`(?:^|\s)(FAIL|ok)\s+([\w.~/-]+)\s+(?:[\d.]+s|\(cached\))`)
	// gotestsum repeats each failure under such a line, with the package relative to its module.
	summaryBegins = regexp.MustCompile(`=== FAIL: (\S+) (Test\S*) `)
	// message also matches a path, as under -test.fullpath.
	message = regexp.MustCompile(`(?:^|[\s\]])(\S+\.go):(\d+):(?:\s(.*))?$`)
)

// line takes one line of a test's output. The tests of Contains keep a large log fast.
func (p *reader) line(line string) {
	if p.marker(line) {
		p.hasMarker = true
		return
	}
	if p.report != nil && p.reportLine(line) {
		return
	}
	if p.beginReport(line) || p.assertionLine(line) || !strings.Contains(line, ".go:") {
		return
	}
	if m := message.FindStringSubmatch(line); m != nil {
		p.message(lineAt(m[1], m[2]), strings.TrimSpace(m[3]))
	}
}

// marker reports whether the line begins or ends a test or a package.
func (p *reader) marker(line string) bool {
	if !strings.Contains(line, "=== ") && !strings.Contains(line, "--- ") && !strings.Contains(line, "FAIL") && !strings.Contains(line, "ok ") {
		return false
	}
	if m := testBegins.FindStringSubmatch(line); m != nil {
		p.endReport()
		p.enter(p.current.pkg, m[1])
		return true
	}
	if m := summaryBegins.FindStringSubmatch(line); m != nil {
		p.endReport()
		p.enter(m[1], m[2])
		p.fail(m[2])
		return true
	}
	if m := testEnds.FindStringSubmatch(line); m != nil {
		p.endReport()
		p.enter(p.current.pkg, m[2])
		p.adoptFirstMessages()
		if m[1] == "FAIL" {
			p.fail(m[2])
		} else {
			p.forget(m[2])
		}
		return true
	}
	if m := packageEnds.FindStringSubmatch(line); m != nil {
		p.endPackage(m[2], m[1] == "FAIL")
		return true
	}
	return false
}

// adoptFirstMessages gives the current test the messages before the log's first marker, since a
// verbose log may begin in the middle of that test.
func (p *reader) adoptFirstMessages() {
	first := p.open[testID{}]
	if p.hasMarker || first == nil || first.Test != "" || slices.Contains(p.failed, first) {
		return
	}
	for _, s := range first.Symptoms {
		p.record(p.current.test).add(s)
	}
	delete(p.open, testID{})
}

func (p *reader) enter(pkg, test string) {
	if next := (testID{pkg, test}); next != p.current {
		p.current = next
		p.assertion = nil
	}
}

// record returns the record of a test of the current package.
func (p *reader) record(test string) *Failure {
	id := testID{p.current.pkg, test}
	if p.open[id] == nil {
		if len(p.open) >= maxOpenTests {
			clear(p.open) // those that have failed stay in their own list
		}
		p.open[id] = &Failure{Package: id.pkg, Test: clip.To(test, maxLine>>6)}
	}
	return p.open[id]
}

// fail marks a test as failed. The event of a package names no test.
func (p *reader) fail(test string) {
	if test == "" {
		p.endPackage(p.current.pkg, true)
		return
	}
	p.addFailed(p.record(test))
}

func (p *reader) addFailed(f *Failure) {
	if len(p.failed) < maxFailures && !slices.Contains(p.failed, f) {
		p.failed = append(p.failed, f)
	}
}

func (p *reader) forget(test string) { delete(p.open, testID{p.current.pkg, test}) }

// endPackage gives its name to the failures that have none yet. If the package has failed without
// a known test, the log was cut, and the messages that belong to no test are that failure.
func (p *reader) endPackage(name string, failed bool) {
	p.endReport()
	p.adoptRaces()
	hasFailure := slices.ContainsFunc(p.failed, func(f *Failure) bool { return f.Package == "" || f.Package == name })
	if orphans := p.open[testID{p.current.pkg, ""}]; failed && !hasFailure && orphans != nil {
		p.addFailed(orphans)
	}
	for _, f := range p.failed {
		if f.Package == "" && failed {
			f.Package = name
		}
	}
	for id := range p.open {
		if id.pkg == p.current.pkg {
			delete(p.open, id)
		}
	}
	p.enter("", "")
}

func lineAt(file, number string) finding.Lines {
	line, _ := strconv.Atoi(number) // one that is too large matches nothing
	return finding.Lines{File: clip.To(path.Base(strings.ReplaceAll(file, `\`, "/")), maxMessage), From: line, To: line}
}

func (f *Failure) add(s Symptom) {
	if len(s.Message) > maxMessage {
		s.Message = strings.TrimSuffix(clip.To(s.Message, maxMessage), "…")
		if end := strings.LastIndexByte(s.Message, ' '); end > 0 {
			s.Message = s.Message[:end] // a part of a path or of a number would match nothing
		}
	}
	s.Message = strings.Clone(s.Message)
	s.At.File = strings.Clone(s.At.File)
	if slices.Contains(f.Symptoms, s) {
		return
	}
	if len(f.Symptoms) == maxSymptoms { // a failure is usually among the first or the last messages
		f.Symptoms = slices.Delete(f.Symptoms, maxSymptoms/2, maxSymptoms/2+1)
	}
	f.Symptoms = append(f.Symptoms, s)
}

// message takes a line that a test has logged.
func (p *reader) message(at finding.Lines, text string) {
	p.assertion = nil
	switch {
	case strings.HasPrefix(text, "race detected during execution of test"):
		for _, race := range p.races {
			race.addTo(p.record(p.current.test))
		}
		p.races = nil
	case text == "": // testify begins its message on the next line
		p.assertion = &assertion{at: at}
	default:
		p.record(p.current.test).add(Symptom{Identity: finding.Identity{Kind: finding.AnAssertion, Message: text, At: at}})
	}
}

// assertion is a message of testify, which has a label before each of its parts.
type assertion struct {
	at finding.Lines
	// headline is the first line of the part "Error", and column is where that begins in its line.
	headline string
	column   int
	// awaitsCause says that the next line has the error which the headline announces.
	awaitsCause bool
	failure     *Failure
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
		return false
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
		a.failure.add(Symptom{Identity: finding.Identity{Kind: finding.AnAssertion, Message: strings.TrimRight(value, ": "), At: a.at}, Generic: true})
		p.addFailed(a.failure) // the log may end before the test does
	case name == "Test" && a.failure != nil && a.failure.Test == "":
		a.failure.Test = clip.To(value, maxMessage)
	}
	return true
}

// refine replaces the message of the assertion with one that is not generic.
func (a *assertion) refine(message string) {
	a.failure.Symptoms = slices.DeleteFunc(a.failure.Symptoms, func(s Symptom) bool { return s.Generic && s.At == a.at })
	a.failure.add(Symptom{Identity: finding.Identity{Kind: finding.AnAssertion, Message: message, At: a.at}})
}

// failures ends the log.
func (p *reader) failures() []Failure {
	p.endReport()
	p.adoptRaces()
	// Without any verdict, the log may be cut off after the failure's message.
	if last := p.open[p.current]; len(p.failed) == 0 && last != nil {
		last.Unfinished = true
		return []Failure{*last}
	}
	var all []Failure
	for _, f := range p.failed {
		if !p.hasFailedSubtest(f) {
			all = merged(all, p.withParents(f))
		}
	}
	return all
}

func isParent(parent, child *Failure) bool {
	return parent.Package == child.Package && parent.Test != "" && strings.HasPrefix(child.Test, parent.Test+"/")
}

func (p *reader) hasFailedSubtest(f *Failure) bool {
	return slices.ContainsFunc(p.failed, func(other *Failure) bool { return isParent(f, other) })
}

// withParents adds the symptoms of a subtest's parents, which run with it. Without -v, a log does
// not tell reliably whose a message is.
func (p *reader) withParents(f *Failure) Failure {
	whole := Failure{Package: f.Package, Test: f.Test, Symptoms: slices.Clone(f.Symptoms)}
	for _, other := range p.failed {
		if isParent(other, f) {
			for _, s := range other.Symptoms {
				whole.add(s)
			}
		}
	}
	return whole
}

// merged adds a failure. A log may repeat one, as in a summary or a second attempt.
func merged(all []Failure, f Failure) []Failure {
	i := slices.IndexFunc(all, func(known Failure) bool {
		samePackage := f.Package == "" || f.Package == "." || known.Package == "" || strings.HasSuffix("/"+known.Package, "/"+f.Package)
		return known.Test == f.Test && samePackage
	})
	if i < 0 {
		return append(all, f)
	}
	for _, s := range f.Symptoms {
		all[i].add(s)
	}
	return all
}
