package simtest

// Reporting what a search covered and what it left out, which is all that a pass vouches for.

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/attribute"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/plan/injection"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay"
	"github.com/fencepost-sim/fencepost/internal/core/search"
	"github.com/fencepost-sim/fencepost/internal/core/text/clip"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
	"github.com/fencepost-sim/fencepost/internal/stress"
	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
)

// Report is the result of [Explore].
type Report struct {
	// Status is the verdict. go test and the gate show the same.
	Status Status `json:",omitempty"`
	// Reasons says why a pass is one in part. It includes Cut, Warning and NotSimulated.
	Reasons []string `json:",omitempty"`

	// Windows is the number of injection points in the fault-free run.
	Windows int
	// Runs is the number of runs of the search.
	Runs int
	// FirstFailure is the number of the first run with faults or a random schedule that failed,
	// counting all runs from 1. It is 0 if there is none, and for the crashes of an engine.
	FirstFailure int `json:",omitempty"`
	// Failures has one entry for each violation in each failing run. They are not shrunk yet.
	// [Describe] formats one.
	Failures []Failure
	// NotTriggered lists the faults of Options.Plan whose injection point the run never reached.
	NotTriggered []faults.Fault `json:"-"`
	// Journal records the run of Options.Plan. It is nil after a search.
	Journal *Journal
	// Stages describes the kinds of plan that ran, such as "300 of 300 random schedules".
	Stages []string
	// Cut says why the search is incomplete. It is empty if the search finished.
	Cut string
	// Costly names the goroutine that has taken most of the search's real time, if that was in slow
	// runs. It is usually a loop that does not wait. Otherwise it names a process that has made
	// calls without a pause because of a fault, if there is one.
	Costly string `json:",omitempty"`
	// spent is one more line of Costly, for an application.
	spent string
	// Warning describes nondeterminism, an address that a process could not reach, or a likely
	// mistake in the test.
	Warning string
	// NotSimulated names what the runs used that is outside the simulation, such as a package
	// variable that processes share. A pass says nothing about faults there.
	NotSimulated []string `json:",omitempty"`
	// Servers names each real SQL server with its version. Another release may lock otherwise.
	Servers []string `json:",omitempty"`

	// Excused counts, for each invariant of [World.AtMostOne], the passing runs in which two
	// processes held the resource while one of them was frozen or had just thawed.
	Excused map[string]int `json:",omitempty"`

	// Assertions lists the assertions of the Antithesis Go SDK that the runs met, by message.
	Assertions []Assertion `json:",omitempty"`

	// Ineffective lists the faults of Options.Plan that fired but had no effect, with the reason.
	Ineffective []string
	// Tried counts the injections of each kind of fault.
	Tried map[faults.Kind]int
	// NotTried gives the reason for each kind of fault that was never injected.
	NotTried map[faults.Kind]string
	// InWorkload is the part of Tried that fired after the start-up and before the shutdown.
	InWorkload map[faults.Kind]int `json:",omitempty"`
	// CallSites counts the places in the code from which the fault-free workload makes a call or
	// changes a file. CallSitesHit counts those at which a fault fired.
	CallSites, CallSitesHit int `json:",omitempty"`
	// Accepted has an entry for each of Options.Accept.
	Accepted []Accepted `json:",omitempty"`
	// CrashTable is the table of packages queuetest, locktest and servicetest. It is nil for any
	// other world, for a given plan, and if a queue or a lock fails without any fault.
	CrashTable *CrashTable `json:",omitempty"`

	searched   subject
	failures   []finding.Failure
	engine     bool // the world has one
	concurrent bool // a process starts goroutines
	atLimit    bool // KeepGoing has found all the causes that it may
	// shortened says which faults Options.Limit has shortened, if any.
	shortened string
	// failedInTable says that a plan of the crash table has failed, which stops none of the others.
	failedInTable bool
	// timedOut says that the table lacks runs that a pass needs, since the test's -timeout was
	// near.
	timedOut bool
	// answer is that to -simtest.finding.
	answer crashtable.Answer
}

// CutShort is the prefix of the log line that reports an incomplete search. go test shows that line
// with -v; simrun test and simrun gate always do.
const CutShort = "searched only in part: "

const addMain = "add func TestMain(m *testing.M) { simtest.Main(m) }"

const needRuntime = "Mutexes, goroutine order, randomness, clock skew, signals and sockets are not simulated"

// notSimulated says what is missing without the deterministic runtime. It returns "" under it.
func notSimulated() string {
	if simos.Available() {
		return ""
	}
	return needRuntime + " without the deterministic runtime: " + missingRuntime() + "."
}

func missingRuntime() string { return cmp.Or(overlay.Fallback(), addMain) }

// The reasons for a kind of fault that no search of a world would try.
const (
	noInjectionPoint = "no injection point"
	needsEngine      = "needs an engine"
	onlyByPlan       = "only by Options.Plan"
)

var unsearchable = []string{noInjectionPoint, needsEngine, onlyByPlan}

func (h *searcher) notTried() map[faults.Kind]string {
	reasons, sites := map[faults.Kind]string{}, search.ProcessSites(h.Baseline)
	engineOnly, hasEngines := injection.Lookup(faults.Unlock)
	for _, entry := range slices.Concat(faults.Catalogue, faults.UserCode) {
		kind := entry.Kind
		d, _ := injection.Lookup(kind)
		canAct := slices.ContainsFunc(sites, func(s search.Site) bool { return d.Needs.Met(s, &h.Setting) })
		enumerated := slices.ContainsFunc(d.Tries, func(t injection.Try) bool { return t.Priority < injection.Sampled })
		switch {
		case h.Tried[kind] > 0:
		case !h.subject.options.allows(kind), canAct && !h.allows(kind):
			reasons[kind] = "turned off"
		case h.Offers(kind):
			reasons[kind] = "not reached"
		case !simos.Available() && (kind == faults.SetClock || kind == faults.Terminate || kind == faults.Pause):
			reasons[kind] = "not simulated"
		case !canAct && hasEngines && d.Needs.What == engineOnly.Needs.What:
			reasons[kind] = needsEngine
		case !canAct, enumerated, d.Harmless:
			reasons[kind] = noInjectionPoint
		default:
			reasons[kind] = onlyByPlan
		}
	}
	return reasons
}

func (r *Report) log(t testing.TB, options Options) {
	t.Helper()
	if text := r.faultSummary(); text != "" && !r.isBrief() {
		t.Log(text)
	}
	if len(r.Servers) > 0 && !r.isBrief() {
		t.Log("tested on " + strings.Join(r.Servers, "; "))
	}
	if r.shortened != "" {
		t.Log(r.shortened)
	}
	r.logAssertions(t)
	r.logExcused(t)
	r.logAccepted(t, options)
	for _, reason := range r.Reasons {
		t.Log(reason)
		if !simos.Available() && overlay.Fallback() == "" && reason == notSimulated() { // nobody has asked for the runtime
			attribute.Set(t, attribute.Incomplete, reason)
		} else if r.Status == PassedInPart {
			key := attribute.Incomplete
			if strings.HasPrefix(reason, goneStart) {
				key = attribute.Gone
			}
			notify(t, key, reason)
			options.alsoWithoutV(string(r.Status) + ": " + clip.FirstLine(reason))
		}
	}
	if r.Costly != "" {
		t.Log(r.Costly)
		if r.Status != Failed {
			options.alsoWithoutV(r.Costly)
		}
	}
	if r.Status == PassedInPart && r.Cut != "" {
		options.alsoWithoutV("faults tried: " + r.coverage())
	}
	searched := options.Plan == "" && (r.CrashTable == nil || options.Runs > 0)
	if r.Status == Passed && searched && r.concurrent && simos.Available() && !simos.WatchesRaces() {
		t.Log("the search was complete, so there is time for -race, which also finds data races; -cover shows what no run reached")
	}
	if !r.isBrief() || r.Status != Failed {
		t.Log(string(r.Status) + ": " + r.summary(options))
	}
}

// logAccepted keeps accepted findings in view. One that is gone is among the reasons.
func (r *Report) logAccepted(t testing.TB, options Options) {
	t.Helper()
	for _, a := range r.Accepted {
		how := fmt.Sprintf("in %d runs", a.Runs)
		if a.Runs == 0 {
			how = r.unmet(a.Finding, options)
		}
		if how != "" {
			note := fmt.Sprintf("accepted finding, %s: {%s}: %s", how, a.Finding, a.Finding.Reason)
			options.announce(t, attribute.Accepted, strings.TrimSuffix(note+"; "+a.Note, "; "))
		}
	}
}

func countsByKind(counts map[faults.Kind]int) (text string, total int) {
	var kinds []string
	for _, kind := range slices.Sorted(maps.Keys(counts)) {
		kinds, total = append(kinds, fmt.Sprintf("%s %d", kind, counts[kind])), total+counts[kind]
	}
	return cmp.Or(strings.Join(kinds, ", "), "none"), total
}

func (r *Report) faultSummary() string {
	if r.Tried == nil {
		return ""
	}
	return "faults tried: " + r.coverage() + r.notTriedSummary(*listUntried)
}

// coverage says what hit the workload.
func (r *Report) coverage() string {
	text, all := countsByKind(r.Tried)
	if r.InWorkload == nil {
		return text
	}
	text, inWorkload := countsByKind(r.InWorkload)
	if text += " in the workload"; r.CallSites > 0 {
		text += fmt.Sprintf(", at %d of its %d call sites (%d%%)", r.CallSitesHit, r.CallSites, 100*r.CallSitesHit/r.CallSites)
	}
	if all > inWorkload {
		text += fmt.Sprintf("; %d more in start-up and shutdown", all-inWorkload)
	}
	return text
}

var listUntried = flag.Bool("simtest.untried", false, "list each kind of fault that was not tried, with the reason")

// notTriedSummary returns one line, which names only the kinds that a search could have tried. In
// full, it returns a line for each reason.
func (r *Report) notTriedSummary(full bool) (text string) {
	var relevant []string
	byReason := map[string][]string{}
	for _, kind := range slices.Sorted(maps.Keys(r.NotTried)) {
		reason := r.NotTried[kind]
		if byReason[reason] = append(byReason[reason], string(kind)); !slices.Contains(unsearchable, reason) {
			relevant = append(relevant, string(kind))
		}
	}
	if full || len(r.NotTried) == 0 {
		for _, reason := range slices.Sorted(maps.Keys(byReason)) {
			text += fmt.Sprintf("\nnot tried (%s): %s", reason, strings.Join(byReason[reason], ", "))
		}
		return text
	}
	if others := len(r.NotTried) - len(relevant); others > 0 {
		relevant = append(relevant, fmt.Sprintf("%d kinds that do not apply or need a plan", others))
	}
	return fmt.Sprintf("\nnot tried: %s (-simtest.untried says why)", strings.Join(relevant, ", "))
}

func (r *Report) summary(o Options) string {
	tried := strings.Join(r.Stages, ", ")
	if shard, _ := o.shard(); shard.Of > 1 && tried != "" {
		tried = "shard " + o.Shard + ", " + tried
	}
	switch {
	case o.Plan != "":
		return "only the given plan was run"
	case len(r.Failures) == 0 && r.timedOut:
		return fmt.Sprintf("out of time after %d runs, none of which has a finding: %s tried", r.Runs, tried)
	case len(r.Failures) == 0:
		return fmt.Sprintf("no failure in %d runs: %s tried", r.Runs, cmp.Or(tried, "no plan"))
	case r.atLimit:
		return fmt.Sprintf("stopped at the limit of %d causes, after %d runs (%s tried)", search.MaxFailures, r.Runs, tried)
	case o.KeepGoing && tried != "":
		return fmt.Sprintf("went on after each failure, for %d runs: %s tried", r.Runs, tried)
	case r.CrashTable.IsOfApplication() && r.Cut != "":
		return fmt.Sprintf("only a part of the crash table was filled, in %d runs", r.Runs)
	case r.failedInTable:
		return fmt.Sprintf("the crash table went on after each failure, for %d runs: %s tried", r.Runs, tried)
	case tried == "" && r.Failures[0].Violation.Property == stress.NoFatal:
		return "stopped at a fatal error, which ended the first search"
	case tried == "":
		return fmt.Sprintf("stopped at the first failure, after %d runs", r.Runs)
	}
	return fmt.Sprintf("stopped at the first failure, in run %d of %d (2 without faults, %s tried)", cmp.Or(r.FirstFailure, r.Runs), r.Runs, tried)
}

// notify tells the gate, and appends to the file that simrun test prints, since go test hides a
// passing test's log.
func notify(t testing.TB, key attribute.Key, note string) {
	attribute.Set(t, key, note)
	name := os.Getenv("FENCEPOST_NOTES")
	if name == "" {
		return
	}
	file, err := os.OpenFile(name, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err == nil {
		tests := strings.TrimSuffix(filepath.Base(os.Args[0]), ".test")
		_, err = fmt.Fprintf(file, "%s %s: %s\n", tests, t.Name(), note)
		err = errors.Join(err, file.Close())
	}
	if err != nil {
		t.Errorf("FENCEPOST_NOTES: %v", err)
	}
}

// announce shows a note of a passing test however it is run: by go test, simrun test or the gate.
func (o Options) announce(t testing.TB, key attribute.Key, note string) {
	t.Helper()
	t.Log(note)
	o.alsoWithoutV(note)
	notify(t, key, note)
}

// alsoWithoutV prints a line of a passing test's log, which go test shows only with -v.
func (o Options) alsoWithoutV(line string) {
	if testing.Testing() && !testing.Verbose() {
		o.progress(line)
	}
}
