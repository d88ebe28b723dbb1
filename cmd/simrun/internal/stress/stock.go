package stress

// Repeating a test with the stock toolchain, as go test -count does. A short try comes before an
// aimed search, and a longer one after a miss.

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/confirm"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/text/redact"
	core "github.com/fencepost-sim/fencepost/internal/stress"
	"github.com/fencepost-sim/fencepost/internal/tables/page"
)

// StockRuns is the result of go test -count.
type StockRuns struct {
	Runs int
	// Others counts the runs that have failed in another way, and OtherOutput is that of the first.
	Others      int
	OtherOutput string
	// Unended is how long a run had taken, far beyond its usual time, when it was cut off.
	Unended time.Duration
	// Skips says that a test or subtest has skipped itself.
	Skips bool
	// Output is that of the run which has failed in the given way. It is empty if none has.
	Output  string
	Command string
	// Reworded says that only the line of that failure is the given one.
	Reworded bool
	// Error says why the test could not run.
	Error string
	// Stopped says why it was not repeated further, although there was time.
	Stopped string `json:",omitempty"`

	// wasTold says that the listener has been given the failure.
	wasTold bool
	// failsOtherwise says that one of Others is no effect of repeating the test in one process.
	failsOtherwise bool
	// ran has the sorted names of the tests and subtests of the first batch of each series.
	ran []string
}

// Failed reports whether a run has failed in the given way. s may be nil.
func (s *StockRuns) Failed() bool { return s != nil && s.Output != "" }

func (s *StockRuns) failureText() string {
	text := s.Output + "\nreproduce " + s.Command
	if s.Reworded {
		text = rewordedText + "\n" + text
	}
	return indented(text)
}

// missText describes runs that have not shown the given failure. s may be nil.
func (s *StockRuns) missText() string {
	switch {
	case s == nil, s.Runs == 0 && s.Error == "":
		return ""
	case s.Error != "":
		return indented("the stock go test was not tried: " + s.Error)
	case s.Others > 0:
		const format = "of %s of the stock go test, %d failed in another way. The first printed:\n%s"
		return indented(fmt.Sprintf(format, page.Plural(s.Runs, "run"), s.Others, indented(s.OtherOutput)))
	}
	text := fmt.Sprintf("nor in %s of the stock go test", page.Plural(s.Runs, "run"))
	if s.Stopped != "" {
		text += ": " + s.Stopped
	}
	if s.Unended > 0 {
		text += fmt.Sprintf(", but one more had not ended after %v, and may hang", s.Unended.Round(time.Millisecond))
	}
	return indented(text)
}

// stockTrial is the real runs of one session.
type stockTrial struct {
	StockRuns
	session *session
	// series has an entry for each step of each package that has been built.
	series []*series
}

// series repeats one selection of tests, in batches that grow until each takes about a second.
type series struct {
	step
	binary *confirm.Binary
	flags  []string
	// count is the size of the next batch, and most its limit. That is 1 for a test that cannot run
	// twice in a process.
	count, most int
	// passed is the size of the largest batch that has passed.
	passed int
	// spent is the time of all batches, and longest that of the longest one that has passed.
	spent, longest time.Duration
	// passing is the output of a verbose run that has passed.
	passing string
	// isDropped says that the series gets no further batch.
	isDropped bool
}

// stockPattern returns the value of -run for a step.
func (c *Config) stockPattern(s step) string {
	if s.test == "" {
		return c.Run
	}
	return c.selecting(&Test{Name: s.test})
}

// build adds the series of a package, unless it has them. The session's folder has the binary.
func (t *stockTrial) build(ctx context.Context, p *Package) {
	s := t.session
	if slices.ContainsFunc(t.series, func(known *series) bool { return known.binary.ImportPath == p.ImportPath }) {
		return
	}
	s.announce("running the tests of %s for real (--no-real-runs prevents that)", p.ImportPath)
	built, err := confirm.Build(ctx, s.realTest(p, false))
	if err != nil {
		t.Error = err.Error()
		return
	}
	for _, step := range s.steps() {
		binary := *built
		binary.Args = slices.Concat(binary.Args, step.args)
		binary.Flags = append([]string{"-run=" + s.stockPattern(step)}, binary.Flags...)
		one := &series{step: step, binary: &binary, count: 1, most: math.MaxInt, flags: []string{"-failfast"}}
		if one.isWider(s.Focus) {
			one.flags = nil // another test may fail first
			one.most = 1
		}
		if step.test == "" && s.Focus.Shuffle != 0 {
			binary.Flags = append(binary.Flags, fmt.Sprint("-shuffle=", s.Focus.Shuffle))
		}
		t.series = append(t.series, one)
	}
}

// isWider reports whether the series runs more than the test of a log.
func (s *series) isWider(focus Focus) bool { return s.test == "" && focus.Test != "" }

// beginStock starts the short try, if the search has one. end waits until that has had its time.
func (s *session) beginStock(ctx context.Context, packages ...*Package) (end func()) {
	const longestTry = 3 * time.Second
	if !s.triesStockFirst || len(packages) != 1 {
		return func() {} // to build several packages twice would take longer than the search
	}
	s.stock = &stockTrial{session: s}
	runs, stop := context.WithCancel(ctx)
	built := make(chan time.Time, 1)
	done := make(chan struct{})
	go func() {
		defer close(done)
		s.stock.build(ctx, packages[0])
		built <- time.Now()
		narrow := slices.DeleteFunc(slices.Clone(s.stock.series), func(one *series) bool { return one.isWider(s.Focus) })
		s.stock.repeat(runs, ctx, narrow)
		s.stock.tell()
	}()
	return sync.OnceFunc(func() {
		timer := time.AfterFunc(time.Until((<-built).Add(min(s.Budget/4, longestTry))), stop)
		<-done
		timer.Stop()
		stop()
	})
}

// tell prints a failure at once, since the search for its story may take the whole budget.
func (t *stockTrial) tell() {
	if !t.Failed() {
		return
	}
	t.wasTold = true
	head := "reproduced by the stock go test in " + page.Plural(t.Runs, "run") + "; searching for its story\n"
	t.session.locked(func() { t.session.listener.Tell(head + t.failureText()) })
}

// tryStock repeats the tests for what is left of the budget, and half a budget more.
func (s *session) tryStock(ctx context.Context) *StockRuns {
	if s.stock == nil {
		s.stock = &stockTrial{session: s}
	}
	t := s.stock
	for _, p := range s.Outcome.Packages {
		if len(p.Tests) > 0 && t.Error == "" {
			t.build(ctx, p)
		}
	}
	hasOneTest := !slices.ContainsFunc(s.Outcome.Packages, func(p *Package) bool { return len(p.selected) > 1 })
	all := slices.DeleteFunc(slices.Clone(t.series), func(one *series) bool { return hasOneTest && one.isWider(s.Focus) })
	runs, cancel := context.WithTimeout(ctx, s.budget.left(1)+s.Budget/2)
	defer cancel()
	t.repeat(runs, ctx, all)
	return &t.StockRuns
}

// listSubtests runs the whole test once, since the log's subtest may have failed before that ran.
func (t *stockTrial) listSubtests(ctx context.Context) {
	s := t.session
	for _, one := range t.series {
		if one.test == s.Focus.topTest() && one.test != s.Focus.Test {
			outcome := one.binary.Run(ctx, s.timeout(), "-count=1", "-v")
			t.ran = union(t.ran, namesAfter(runLine, outcome.Output))
		}
	}
}

// repeat runs batches until one shows the failure or the context ends. The series that has had the
// least time is next, but a wider one waits until the others have had half of the time. outer is
// for the runs that judge a failure, which may outlast ctx.
func (t *stockTrial) repeat(ctx, outer context.Context, all []*series) {
	const maxRuns = 100_000
	var headStart time.Duration
	if deadline, ok := ctx.Deadline(); ok {
		headStart = time.Until(deadline) / 2
	}
	turn := func(one *series) time.Duration {
		if one.isWider(t.session.Focus) {
			return one.spent + headStart
		}
		return one.spent
	}
	for ctx.Err() == nil && t.Runs < maxRuns && !t.Failed() {
		all = slices.DeleteFunc(all, func(one *series) bool { return one.isDropped || !t.mayRepeat(one) })
		if len(all) == 0 {
			return
		}
		t.runBatch(ctx, outer, slices.MinFunc(all, func(a, b *series) int { return cmp.Compare(turn(a), turn(b)) }))
	}
}

// mayRepeat allows only one run of a series whose tests the simulation has seen write outside their
// folders.
func (t *stockTrial) mayRepeat(one *series) bool {
	var why string
	t.session.locked(func() {
		why = whyNotRepeat(t.session.where(func(test *Test) bool { return test.Package.ImportPath == one.binary.ImportPath }))
	})
	if why == "" || one.spent == 0 {
		return true
	}
	t.Stopped = why
	return false
}

func (t *stockTrial) runBatch(ctx, outer context.Context, one *series) {
	// No batch that ends takes usualSpread times as long as those before it.
	const leastHang, usualSpread = 10 * time.Second, 10
	s := t.session
	limit := s.Budget + s.timeout()
	mayHang := s.Target.MayBeAHang() && one.longest > 0
	if mayHang {
		limit = max(usualSpread*one.longest, leastHang)
	}
	flags := append([]string{fmt.Sprint("-count=", one.count)}, one.flags...)
	if one.passing == "" || s.Against != "" {
		flags = append(flags, "-v") // it shows what a passing run logs, and what it skips
	}
	outcome := one.binary.Run(ctx, limit, flags...)
	one.spent += outcome.Took
	if one.spent == outcome.Took {
		t.ran = union(t.ran, namesAfter(runLine, outcome.Output))
	}
	switch {
	case outcome.Ending == confirm.Blocked && mayHang && ctx.Err() == nil && strings.Contains(outcome.Output, s.Focus.topTest()):
		t.fail(one, fmt.Sprintf("all goroutines are blocked after %v", outcome.Took.Round(time.Second)))
	case timedOut(&outcome):
		// The batch was cut short, which is no evidence of a hang, but worth a word.
		if one.longest > 0 && outcome.Took > usualSpread*one.longest {
			t.Unended = max(t.Unended, outcome.Took)
		}
	case outcome.Ending == confirm.Passed:
		t.pass(one, outcome)
	case t.failsOnlyAlone(outer, one):
		one.isDropped = true
	default:
		t.judge(one, outcome.Output)
	}
}

// failsOnlyAlone is for a series that has just failed. It reports whether that is a spec which has
// never passed and fails again, whereas its suite passes. See session.checkFocus.
func (t *stockTrial) failsOnlyAlone(ctx context.Context, one *series) bool {
	s := t.session
	// The series of a package are in the order of its steps.
	i := slices.Index(t.series, one)
	if !s.Focus.isSpec() || i%len(s.steps()) != 0 || one.passed > 0 {
		return false
	}
	passes := func(of *series) bool { return of.binary.Run(ctx, s.timeout(), "-count=1").Ending == confirm.Passed }
	return !passes(one) && passes(t.series[i+1])
}

var (
	runLine  = regexp.MustCompile(`=== RUN +(\S+)`)
	skipLine = regexp.MustCompile(`--- SKIP: (\S+)`)
)

func namesAfter(line *regexp.Regexp, output string) (names []string) {
	for _, match := range line.FindAllStringSubmatch(output, -1) {
		names = append(names, match[1])
	}
	return names
}

// judged returns the test whose results count, or "" for all. That is the log's subtest, unless the
// package lacks it.
func (t *stockTrial) judged() string {
	if has(t.ran, t.session.Focus.Test) {
		return t.session.Focus.Test
	}
	return t.session.Focus.topTest()
}

func (t *stockTrial) pass(one *series, outcome confirm.Outcome) {
	t.Runs += one.count
	isJudged := func(name string) bool { return t.judged() == "" || core.AreNested(name, t.judged()) }
	if !one.isWider(t.session.Focus) && slices.ContainsFunc(namesAfter(skipLine, outcome.Output), isJudged) {
		t.Skips = true
	}
	one.passed = max(one.passed, one.count)
	one.passing = cmp.Or(one.passing, outcome.Output)
	one.longest = max(one.longest, outcome.Took)
	if 2*one.count <= one.most && outcome.Took < time.Second {
		one.count *= 2
	}
}

// judge takes the output of a batch that has failed.
func (t *stockTrial) judge(one *series, output string) {
	s := t.session
	match := s.Target.MatchOutput(output, one.passing)
	// A panic of any goroutine ends the process without the name of a test.
	mayBeAnyTests := match != finding.NoMatch && !strings.Contains(output, "--- FAIL: ")
	runsOthers := len(one.test) < len(t.judged())
	isOfOtherTest := runsOthers && !mayBeAnyTests && !strings.Contains(output, "--- FAIL: "+t.judged()+" ")
	// A repetition may have its own error, but not in a batch of a size that has passed before.
	isOwn := one.count <= max(1, one.passed)
	switch {
	case isOfOtherTest && one.isWider(s.Focus):
		t.Runs++
	case isOfOtherTest: // with -failfast, a sibling may have kept the subtest from running
	case match > finding.Reworded, match == finding.Reworded && isOwn:
		t.Reworded = match == finding.Reworded
		t.fail(one, lastLines(output))
	case one.count == 2 && !isOwn: // the first repetition, which many tests do not survive
		one.most = 1
	default:
		t.failsOtherwise = t.failsOtherwise || isOwn
		one.most = max(1, one.count/2)
		t.Runs++
		t.Others++
		t.OtherOutput = cmp.Or(t.OtherOutput, lastLines(output))
	}
	one.count = 1
}

func (t *stockTrial) fail(one *series, output string) {
	t.Runs += one.count
	t.Output = output
	count := 2 * t.Runs
	if one.most == 1 {
		count = 1
	}
	t.Command = one.binary.Command(append([]string{fmt.Sprint("-count=", count)}, one.flags...)...)
}

// lastLines returns the end of a real run's output, without its secrets.
func lastLines(output string) string {
	const shown = 40
	lines := strings.Split(strings.TrimSpace(output), "\n")
	return redact.Text(strings.Join(lines[max(0, len(lines)-shown):], "\n"))
}
