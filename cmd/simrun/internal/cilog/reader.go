package cilog

// The lines of package testing, and those of the tools that print or wrap them.

import (
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/text/clip"
	"github.com/fencepost-sim/fencepost/internal/core/text/ginkgo"
)

// testID names a test. Only events and JUnit give the package with each line.
type testID struct{ pkg, test string }

// reader collects the failures from the output of one test binary after the other.
type reader struct {
	failed *failures
	// current is the test to which the next message belongs. Its name may be empty.
	current testID
	// hasPassed says that the current test has passed or was skipped.
	hasPassed bool
	// open has the tests that have printed a message, and are not known to have passed.
	open map[testID]*Failure
	// shuffle is the seed of the binary's order of tests, or zero.
	shuffle int64

	// message is that of a test, if further lines of it may follow. assertion is the same for
	// testify's labels, and report for a panic or a data race.
	message   *message
	assertion *assertion
	report    *report
	// races wait for the tests that package testing blames for them.
	races []*report
	// crashed is the failure of the last panic, after which its binary should print no more tests.
	crashed *Failure
	// specs reads Ginkgo's output. suite has its first failure, until the suite's test ends.
	specs ginkgo.Reader
	suite *Failure
	// hasMarker says that a test has begun or ended in the log.
	hasMarker bool
}

func newReader(failed *failures) *reader { return &reader{failed: failed, open: map[testID]*Failure{}} }

const testName = `(?:Test|Example|Fuzz|Benchmark)\S*`

var (
	// testSpeaks matches each line after which the output is that of the named test.
	testSpeaks = regexp.MustCompile(`=== (?:RUN|CONT|NAME|PAUSE|ATTR|ARTIFACTS)(?:\s+(` + testName + `)|\s*$)`)
	testEnds   = regexp.MustCompile(`--- (FAIL|PASS|SKIP): (` + testName + `)`)
	// A package's name follows a tab, which may have become spaces, or else looks like a path.
	packageEnds = regexp.MustCompile(`(?:^|\s)(FAIL|ok)(?:\s*\t\s*([\w.~/-]+)| {2,}([\w.~/-]+)| ([\w~-]*[./][\w.~/-]+))\s+(?:[\d.]+s|\(cached\))`)
	// gotestsum puts a failure's output under one of these, with the package relative to its
	// module.
	summaryBegins = regexp.MustCompile(`=== FAIL: (\S+) (` + testName + `) `)
	groupBegins   = regexp.MustCompile(`(?:::group::|##\[group\])(FAIL|PASS|SKIP) (\S*?)\.?(` + testName + `) `)
	groupEnds     = regexp.MustCompile(`::endgroup::|##\[endgroup\]`)
	shuffleSeed   = regexp.MustCompile(`-test\.shuffle (\d+)\s*$`)
	// messageBegins also matches a path, as under -test.fullpath.
	messageBegins = regexp.MustCompile(`(?:^|[\s\]])(\S+\.go):(\d+):(?:\s(.*))?$`)
)

// line takes one line of a test's output. The tests of Contains keep a large log fast.
func (p *reader) line(line string) {
	if failure, ok := p.specs.Line(line); ok {
		p.addSpec(failure)
	}
	if p.message.goesOnIn(line) {
		if !p.assertionLine(line) {
			p.message.add(line)
		}
		return
	}
	p.endMessage()
	// What follows the line of a message is the test's own text, whatever it looks like.
	var begun []int
	ours := line
	if strings.Contains(line, ".go:") {
		begun = messageBegins.FindStringSubmatchIndex(line)
	}
	if begun != nil {
		ours = line[:begun[2]]
	}
	switch {
	case p.marker(ours):
		p.hasMarker = true
	case p.report != nil && p.reportLine(line):
	case p.beginReport(line, len(ours)), p.assertionLine(line):
	case begun != nil:
		p.beginMessage(line, begun)
	case strings.Contains(line, "-test.shuffle ") && shuffleSeed.MatchString(line):
		p.shuffle, _ = strconv.ParseInt(shuffleSeed.FindStringSubmatch(line)[1], 10, 64) // then it is not known
	}
}

// marker reports whether the line begins or ends a test or a package.
func (p *reader) marker(line string) bool {
	mayBe := func(word string) bool { return strings.Contains(line, word) }
	if !slices.ContainsFunc([]string{"=== ", "--- ", "FAIL", "ok", "group"}, mayBe) {
		return false
	}
	if m := testSpeaks.FindStringSubmatch(line); m != nil {
		p.goOn()
		p.enter(p.current.pkg, m[1])
		p.hasPassed = false // it runs again, as under -count
		return true
	}
	if m := summaryBegins.FindStringSubmatch(line); m != nil {
		p.beginGroup(testID{m[1], m[2]}, true)
		return true
	}
	if m := groupBegins.FindStringSubmatch(line); m != nil {
		p.beginGroup(testID{m[2], m[3]}, m[1] == "FAIL")
		return true
	}
	if groupEnds.MatchString(line) && p.current.pkg != "" {
		p.beginGroup(testID{}, false)
		return true
	}
	if m := testEnds.FindStringSubmatch(line); m != nil {
		p.goOn()
		p.enter(p.current.pkg, m[2])
		p.adoptFirstMessages()
		p.endTest(m[2], m[1] == "FAIL")
		return true
	}
	if m := packageEnds.FindStringSubmatch(line); m != nil {
		p.endPackage(m[2]+m[3]+m[4], m[1] == "FAIL")
		return true
	}
	return false
}

// goOn is called when the binary has printed a marker. So a panic before that was only text.
func (p *reader) goOn() {
	p.endReport()
	if p.crashed != nil && !p.crashed.hasVerdict {
		p.crashed.isDoubtful = true
	}
	p.crashed = nil
}

// beginGroup begins the output of one test, which a tool has taken from its binary's.
func (p *reader) beginGroup(id testID, failed bool) {
	p.endOutput()
	p.enter(id.pkg, id.test)
	if failed {
		p.endTest(id.test, true)
	}
}

// endOutput is called where no message or report can go on.
func (p *reader) endOutput() {
	p.endMessage()
	p.endReport()
	p.adoptRaces()
	p.crashed = nil
}

// adoptFirstMessages gives the current test the messages before the log's first marker, since a
// verbose log may begin in the middle of that test.
func (p *reader) adoptFirstMessages() {
	first := p.open[testID{}]
	if p.hasMarker || first == nil || first.Test != "" || slices.Contains(p.failed.list, first) {
		return
	}
	for _, s := range first.Symptoms {
		p.record(p.current.test).add(s)
	}
	delete(p.open, testID{})
}

func (p *reader) enter(pkg, test string) {
	if next := (testID{pkg, test}); next != p.current {
		p.endMessage()
		p.current = next
		p.hasPassed = false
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
		p.open[id] = &Failure{Package: id.pkg, Test: clip.To(test, maxLine>>6), Shuffle: p.shuffle}
	}
	return p.open[id]
}

// endTest takes the verdict of a test.
func (p *reader) endTest(test string, failed bool) {
	p.hasPassed = !failed
	if !failed {
		id := testID{p.current.pkg, test}
		p.failed.retract(func(f *Failure) bool { return f == p.open[id] })
		delete(p.open, id)
		return
	}
	if p.suite != nil && p.suite.Test == "" {
		p.suite.Test = test
		p.open[testID{p.current.pkg, test}] = p.suite
	}
	p.suite = nil
	f := p.record(test)
	f.hasVerdict = true
	p.failed.add(f)
}

// endPackage gives its name to the failures that have none yet. If the package has failed without
// a known test, the log was cut, and the messages that belong to no test are that failure.
func (p *reader) endPackage(name string, failed bool) {
	p.endOutput()
	isOfPackage := func(f *Failure) bool { return f.Package == "" || f.Package == name }
	if !failed {
		p.failed.retract(func(f *Failure) bool { return isOfPackage(f) && p.open[testID{f.Package, f.Test}] == f })
	}
	if orphans := p.open[testID{p.current.pkg, ""}]; failed && orphans != nil && !slices.ContainsFunc(p.failed.list, isOfPackage) {
		p.failed.add(orphans)
	}
	for _, f := range p.failed.list {
		if failed && isOfPackage(f) {
			f.Package = name
			f.hasVerdict = true
		}
	}
	for id := range p.open {
		if id.pkg == p.current.pkg {
			delete(p.open, id)
		}
	}
	p.shuffle = 0
	p.suite = nil
	p.enter("", "")
}

// unfinished returns the test in which the log ends, if that has printed a message.
func (p *reader) unfinished() []Failure {
	last := p.open[p.current]
	if last == nil {
		return nil
	}
	cut := *last
	cut.Unfinished = true
	return []Failure{cut}
}

func lineAt(file, number string) finding.Lines {
	line, _ := strconv.Atoi(number) // one that is too large matches nothing
	return finding.Lines{File: clip.To(path.Base(strings.ReplaceAll(file, `\`, "/")), maxMessage), From: line, To: line}
}

// addSpec takes a failure of Ginkgo. It comes before the marker of the suite's test, unless the log
// is verbose. Each spec of a suite is a symptom, and the first one is searched first.
func (p *reader) addSpec(spec ginkgo.Failure) {
	if p.suite == nil {
		p.suite = p.record(p.current.test)
		p.suite.Symptoms = nil // those were only logged
		p.suite.Spec = spec.Spec
		p.suite.IsSuite = true
		p.failed.add(p.suite)
	}
	at := lineAt(spec.Path, strconv.Itoa(spec.Line))
	if !slices.ContainsFunc(p.suite.Symptoms, func(s Symptom) bool { return s.At == at && spec.Message == "" }) {
		p.suite.add(Symptom{Identity: finding.Identity{Kind: finding.AnAssertion, Message: spec.Message, At: at}})
	}
}
