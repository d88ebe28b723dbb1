package cilog

// The reports with stacks: panics, timeouts, data races, and goleak's leaks after all tests.

import (
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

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
	// test is the test that the report itself names, and running the one that the log was in.
	test, running string
	// ranFor is how long that test had run, in a timeout.
	ranFor time.Duration
	// onStack has the tests that the stacks name.
	onStack []string
	// packages has the import paths of the functions in the stacks.
	packages []string
	// isDoubtful says that other words come before it in its line.
	isDoubtful bool
	// isBlamed says that package testing has blamed one of those tests for the race.
	isBlamed bool
	// waitsForTurn says that the goroutine being read is that of a parallel test which has not
	// begun.
	waitsForTurn bool
}

var (
	crashBegins = regexp.MustCompile(`(?:^|[\s\]])(?:panic|fatal error): (.*?)(?: \[recovered.*\])?\s*$`)
	lateCall    = regexp.MustCompile(`in goroutine after (Test\S*) has completed`)
	runningTest = regexp.MustCompile(`\s(Test\S*) \(([\d.hms]+)\)\s*$`)
	stackBegins = regexp.MustCompile(`goroutine .*\](?: \{.*\})?:\s*$`) // the braces hold its labels
	frameCall   = regexp.MustCompile(`(\S+)\([^()]*\)\s*$`)
	frameLine   = regexp.MustCompile(`(\S+\.go):(\d+)(?: \+0x[0-9a-f]+.*)?\s*$`)
	testFrame   = regexp.MustCompile(`^[^(]*\.(Test\w*)(?:\.|$)`)
	createdBy   = regexp.MustCompile(`created by (\S+)`)
	afterWord   = regexp.MustCompile(`\b[a-z]+ (?:panic|fatal error): $`)
	raceAccess  = regexp.MustCompile(`(?i)(?:read|write) at 0x[0-9a-f]+ by `)
)

// leakMessage is what goleak prints, also in TestMain.
const leakMessage = "found unexpected goroutines"

// beginReport reports whether the line begins a report. A test's message begins at the given
// column.
func (p *reader) beginReport(line string, message int) bool {
	begin := func(r *report) {
		p.endReport()
		r.pkg = p.current.pkg
		if !p.hasPassed {
			r.running = p.current.test
		}
		p.report = r
	}
	switch ours := line[:message]; {
	case strings.Contains(ours, "WARNING: DATA RACE"):
		begin(&report{kind: finding.ARace})
		return true
	case strings.Contains(ours, "goleak: ") && strings.Contains(ours, leakMessage):
		begin(&report{kind: finding.AnAssertion, message: leakMessage})
		return true
	case !strings.Contains(ours, "panic: ") && !strings.Contains(ours, "fatal error: "):
		return false
	}
	m := crashBegins.FindStringSubmatchIndex(line)
	if m == nil {
		return false
	}
	r := &report{kind: finding.APanic, message: line[m[2]:m[3]], wanted: 1}
	r.isDoubtful = afterWord.MatchString(line[:m[2]])
	if strings.HasPrefix(r.message, "test timed out") || strings.HasPrefix(r.message, "all goroutines are asleep") {
		r.kind = finding.AHang
		r.message = ""
		r.wanted = 0
	}
	if late := lateCall.FindStringSubmatch(r.message); late != nil {
		r.test = late[1]
	}
	begin(r)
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
	case stackBegins.MatchString(line):
		r.waitsForTurn = false
	case r.kind == finding.AHang && r.function == "" && runningTest.MatchString(line):
		m := runningTest.FindStringSubmatch(line)
		ranFor, _ := time.ParseDuration(m[2]) // then the first test stays
		r.addRunning(m[1], ranFor)
	case frameLine.MatchString(line):
		m := frameLine.FindStringSubmatch(line)
		r.addFrame(lineAt(m[1], m[2]))
	case frameCall.MatchString(line):
		r.function = frameCall.FindStringSubmatch(line)[1]
	case createdBy.MatchString(line):
		r.function = createdBy.FindStringSubmatch(line)[1]
	case r.kind == finding.APanic && r.function == "" && !r.isDoubtful && strings.Contains(line, "panic: "):
		// A panic that package testing has recovered is printed twice.
	default:
		return false
	}
	return true
}

// addRunning takes a test that a timeout lists. The one that has run longest is likeliest to hang,
// and its subtests follow it.
func (r *report) addRunning(test string, ranFor time.Duration) {
	switch {
	case strings.HasPrefix(test, r.test+"/"):
		r.test = test
	case r.test == "", ranFor > r.ranFor:
		r.test = test
		r.ranFor = ranFor
	}
}

func (r *report) addFrame(at finding.Lines) {
	if len(r.sites) < r.wanted && (!isStandard(r.function) || strings.HasSuffix(at.File, "_test.go")) {
		r.sites = append(r.sites, at)
	}
	if name := packageOf(r.function); !slices.Contains(r.packages, name) && len(r.packages) < maxSymptoms {
		r.packages = append(r.packages, name)
	}
	r.waitsForTurn = r.waitsForTurn || r.function == "testing.(*T).Parallel"
	if m := testFrame.FindStringSubmatch(r.function); m != nil && m[1] != "TestMain" && !r.waitsForTurn && len(r.onStack) < maxSymptoms {
		r.onStack = append(r.onStack, m[1])
	}
}

// packageOf returns the import path of a function, or of the package that it tests.
func packageOf(function string) string {
	folder, name := path.Split(function)
	name, _, _ = strings.Cut(name, ".")
	return folder + strings.TrimSuffix(name, "_test")
}

// isStandard reports whether a function is of the standard library, whose paths have no dot.
func isStandard(function string) bool {
	first, _, hasFolder := strings.Cut(function, "/")
	return !hasFolder || !strings.Contains(first, ".")
}

// endReport assigns a report to its test. A race has to wait for the tests that fail.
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
		p.crashed = p.blame(r)
	}
}

// names reports whether a stack has the test, or the parent of a subtest.
func (r *report) names(test string) bool {
	top, _, _ := strings.Cut(test, "/")
	return slices.Contains(r.onStack, top)
}

// blameForRaces takes a test in which package testing has detected a race. It says that of every
// test that was running, so a race belongs to the test in its stacks, if those have one.
func (p *reader) blameForRaces(f *Failure) {
	isOwn := func(race *report) bool { return race.names(f.Test) || (len(race.onStack) == 0 && !race.isBlamed) }
	races := slices.DeleteFunc(slices.Clone(p.races), func(race *report) bool { return !isOwn(race) })
	for _, race := range races {
		race.isBlamed = true
	}
	if len(races) == 0 && len(p.races) > 0 {
		f.isDoubtful = len(f.Symptoms) == 0
		races = p.races
	}
	for _, race := range races {
		race.addTo(f)
	}
}

// adoptRaces takes the races for which package testing has blamed no test of their stacks.
func (p *reader) adoptRaces() {
	for _, race := range p.races {
		if !race.isBlamed {
			p.blame(race)
		}
	}
	p.races = nil
}

func (p *reader) blame(r *report) *Failure {
	test := r.test
	switch {
	case test != "":
	case len(r.onStack) == 0, strings.HasPrefix(r.running+"/", r.onStack[0]+"/"):
		test = r.running
	default:
		test = r.onStack[0]
	}
	current := p.current
	p.current.pkg = r.pkg
	f := p.record(test)
	p.current = current
	r.addTo(f)
	f.isDoubtful = r.isDoubtful && !f.hasVerdict
	p.failed.add(f)
	return f
}

func (r *report) addTo(f *Failure) {
	f.OnStack = r.packages
	sites := r.sites
	if len(sites) == 0 {
		sites = []finding.Lines{{}}
	}
	for _, site := range sites {
		f.add(Symptom{Identity: finding.Identity{Kind: r.kind, Message: r.message, At: site}})
		if isMapRace(r.message) {
			f.add(Symptom{Identity: finding.Identity{Kind: finding.ARace, At: site}})
		}
	}
}

// isMapRace reports whether a fatal error is the runtime's own report of a race on a map. In a
// simulation only the race detector shows that.
func isMapRace(message string) bool { return strings.HasPrefix(message, "concurrent map ") }
