package cilog

// The reports of the runtime: panics, timeouts and data races.

import (
	"regexp"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
)

// report is a panic, a timeout or a data race, with what its stacks say.
type report struct {
	kind    finding.Kind
	message string
	// pkg is the package, if the log gives that with each line.
	pkg string
	// sites has the first line outside the standard library: of a panic, or of each access of a
	// race.
	sites []finding.Lines
	// wanted is how many sites the stacks so far should have given.
	wanted int
	// function is the frame whose line comes next.
	function string
	// test is the test that the report itself names. running is the one that the log was in, and
	// onStack the first that a stack has.
	test, running, onStack string
	// waitsForTurn says that the goroutine being read is that of a parallel test which has not
	// begun.
	waitsForTurn bool
}

var (
	crashBegins = regexp.MustCompile(`(?:^|[\s\]])(?:panic|fatal error): (.*?)(?: \[recovered.*\])?\s*$`)
	lateCall    = regexp.MustCompile(`in goroutine after (Test\S*) has completed`)
	runningTest = regexp.MustCompile(`\s(Test\S*) \([\d.hms]+\)\s*$`)
	frameCall   = regexp.MustCompile(`(\S+)\([^()]*\)\s*$`)
	frameLine   = regexp.MustCompile(`(\S+\.go):(\d+)(?: \+0x[0-9a-f]+.*)?\s*$`)
	testFrame   = regexp.MustCompile(`^[^(]*\.(Test\w*)(?:\.|$)`)
	raceAccess  = regexp.MustCompile(`(?i)(?:read|write) at 0x[0-9a-f]+ by `)
)

// beginReport reports whether the line begins a report.
func (p *reader) beginReport(line string) bool {
	if strings.Contains(line, "WARNING: DATA RACE") {
		p.endReport()
		p.report = &report{kind: finding.ARace, pkg: p.current.pkg, running: p.current.test}
		return true
	}
	if !strings.Contains(line, "panic: ") && !strings.Contains(line, "fatal error: ") {
		return false
	}
	m := crashBegins.FindStringSubmatchIndex(line)
	if m == nil || strings.Contains(line[:m[2]], ".go:") { // a test has logged those words
		return false
	}
	p.endReport()
	r := &report{kind: finding.APanic, message: line[m[2]:m[3]], pkg: p.current.pkg, running: p.current.test, wanted: 1}
	if strings.HasPrefix(r.message, "test timed out") || strings.HasPrefix(r.message, "all goroutines are asleep") {
		r.kind = finding.AHang
		r.message = ""
		r.wanted = 0
	}
	if late := lateCall.FindStringSubmatch(r.message); late != nil {
		r.test = late[1]
	}
	p.report = r
	return true
}

// reportLine reports whether the line belongs to the current report.
func (p *reader) reportLine(line string) bool {
	r := p.report
	switch {
	case r.kind == finding.ARace && strings.Contains(line, "=================="):
		p.endReport()
	case r.kind == finding.ARace && raceAccess.MatchString(line):
		r.wanted = len(r.sites) + 1
	case strings.Contains(line, "goroutine ") && strings.HasSuffix(strings.TrimSpace(line), "]:"):
		r.waitsForTurn = false
	case r.kind == finding.AHang && r.function == "" && runningTest.MatchString(line):
		name := runningTest.FindStringSubmatch(line)[1]
		if r.test == "" || strings.HasPrefix(name, r.test+"/") {
			r.test = name
		}
	case frameLine.MatchString(line):
		m := frameLine.FindStringSubmatch(line)
		r.addFrame(lineAt(m[1], m[2]))
	case frameCall.MatchString(line):
		r.function = frameCall.FindStringSubmatch(line)[1]
	case r.kind == finding.APanic && r.function == "" && strings.Contains(line, "panic: "):
		// A panic that package testing has recovered is printed twice.
	default:
		return false
	}
	return true
}

func (r *report) addFrame(at finding.Lines) {
	if len(r.sites) < r.wanted && (!isStandard(r.function) || strings.HasSuffix(at.File, "_test.go")) {
		r.sites = append(r.sites, at)
	}
	r.waitsForTurn = r.waitsForTurn || r.function == "testing.(*T).Parallel"
	if m := testFrame.FindStringSubmatch(r.function); m != nil && m[1] != "TestMain" && r.onStack == "" && !r.waitsForTurn {
		r.onStack = m[1]
	}
}

// isStandard reports whether a function is of the standard library, whose paths have no dot.
func isStandard(function string) bool {
	first, _, hasFolder := strings.Cut(function, "/")
	return !hasFolder || !strings.Contains(first, ".")
}

// endReport assigns a panic or a timeout to its test. A race has to wait for the test that fails.
func (p *reader) endReport() {
	r := p.report
	p.report = nil
	switch {
	case r == nil:
	case r.kind == finding.ARace && len(p.races) < maxFailures:
		p.races = append(p.races, r)
	case r.kind == finding.APanic && r.function == "" && r.running == "":
		// Without a stack or a test, a program has only printed the word.
	case r.kind != finding.ARace:
		p.blame(r)
	}
}

// adoptRaces takes the races for which package testing has blamed no test.
func (p *reader) adoptRaces() {
	for _, race := range p.races {
		p.blame(race)
	}
	p.races = nil
}

func (p *reader) blame(r *report) {
	test := r.test
	switch {
	case test != "":
	case r.onStack == "", r.running == r.onStack, strings.HasPrefix(r.running, r.onStack+"/"):
		test = r.running
	default:
		test = r.onStack
	}
	current := p.current
	p.current.pkg = r.pkg
	f := p.record(test)
	p.current = current
	r.addTo(f)
	p.addFailed(f)
}

func (r *report) addTo(f *Failure) {
	if len(r.sites) == 0 {
		f.add(Symptom{Identity: finding.Identity{Kind: r.kind, Message: r.message}})
	}
	for _, site := range r.sites {
		f.add(Symptom{Identity: finding.Identity{Kind: r.kind, Message: r.message, At: site}})
	}
}
