package simtest

// Known findings. A run goes on after one, since it may occur in every run and would hide all else.

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/runner"
	"github.com/fencepost-sim/fencepost/internal/core/text/clip"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// Finding describes a known violation, for [Options.Accept]. Invariant and Reason are required, and
// so is another field besides Site. With Options.KeepGoing, each failure prints its Finding.
//
// Fault, Process, Replica, Point and Window narrow it to runs in which the violation needs such a
// fault. A run that fails with that fault is repeated without it: if it still fails, that is
// reported.
//
// Two violations are one finding if they have the same invariant, the same line of your code, and
// the same subject apart from its numbers. All illegal histories of one linearizability invariant
// are one finding. Its causes are reported apart if they differ in Replica or Window.
//
// An entry hides every other bug that matches it, so keep it narrow. Accept the Window "stale" only
// if you have a lease, since a check without one looks the same. "outside" may stand for several
// bugs, so add a Fault or a Point to it.
//
// The test passes only in part if a run with an accepted finding does not finish, or if a complete
// search never meets the finding.
type Finding struct {
	// Invariant is the name of the violated invariant.
	Invariant string
	// Message is a part of the violation's text, such as the source line of a panic. A source line
	// matches only whole, so "pool.go:8" does not accept line 88.
	Message string
	// Fault is the kind of the fault.
	Fault faults.Kind
	// Process is the process that it hits.
	Process string
	// Point is its injection point, or a prefix of that with a final *, such as "postgres.*".
	Point string
	// Reason says why the finding is accepted, such as a link to its bug report.
	Reason string
	// Subject is the job, key or answer that the violation is about; see [About]. Write * for each
	// of its numbers to accept all of them, as in "order-*".
	Subject string `json:",omitempty"`
	// Site is the line that has reported to the invariant, such as "pay.go:31". It is needed only
	// where several lines violate the invariant for one subject.
	Site string `json:",omitempty"`
	// Replica is like Process, but also stands for the replicas of that process: those that run the
	// same function, or whose names differ only in numbers.
	Replica string `json:",omitempty"`
	// Window narrows a job that [Tally.Did] has got twice. It is "inside" if a fault fell between
	// the first effect and its record, so that a crash there repeats the job as well. It is "stale"
	// if a process was held up before the first effect, and went on after another try had taken its
	// job over. Any other repeat that needs a fault is "outside". Empty covers all three.
	//
	// The search does not know which call writes the record, so it replaces the first fault after
	// the effect by a crash. If the job still repeats, there was no record yet. A record that a
	// crash loses, such as one in memory, therefore counts as none. A process was stale if the
	// repeat needs a delay that lasts until the first effect, needs no later fault, and does not
	// happen with a crash in place of that delay. Without the deterministic runtime, a report from
	// a server's handler has no window.
	Window string `json:",omitempty"`
}

func (f Finding) known() runner.Known { return runner.Known(f) }

func (f Finding) check() error {
	_, known := faults.Lookup(f.Fault)
	problem := ""
	switch {
	case strings.TrimSpace(f.Invariant) == "":
		problem = "Invariant must not be empty"
	case strings.TrimSpace(f.Reason) == "":
		problem = "Reason must say why the finding is accepted"
	case !f.known().NeedsFault() && f.Message == "" && f.Subject == "":
		problem = "set Subject, Message, Fault, Process or Point, or it would accept every violation of the invariant"
	case f.Fault != "" && !known:
		problem = fmt.Sprintf("%q is not a kind of package faults", f.Fault)
	case !slices.Contains([]finding.Window{"", finding.InsideWindow, finding.StaleWindow, finding.OutsideWindow}, finding.Window(f.Window)):
		problem = fmt.Sprintf("Window is %q, but must be %q, %q, %q or empty",
			f.Window, finding.InsideWindow, finding.StaleWindow, finding.OutsideWindow)
	default:
		return nil
	}
	return fmt.Errorf("%w: Options.Accept, for %q: %s", ErrInvalid, f.Invariant, problem)
}

// String returns the fields that are set, except Reason, as in Go code.
func (f Finding) String() string {
	var fields []string
	for _, field := range [][2]string{
		{"Invariant", f.Invariant}, {"Subject", f.Subject}, {"Message", f.Message}, {"Site", f.Site},
		{"Fault", string(f.Fault)}, {"Process", f.Process}, {"Replica", f.Replica}, {"Point", f.Point}, {"Window", f.Window},
	} {
		if field[1] != "" {
			fields = append(fields, fmt.Sprintf("%s: %q", field[0], field[1]))
		}
	}
	return strings.Join(fields, ", ")
}

// Accepted says how often a search met a finding of [Options.Accept].
type Accepted struct {
	Finding Finding
	// Runs counts the runs that failed for that cause. If it is 0, the finding may be fixed.
	Runs int
	// Note is set if a Finding with a Fault, Process or Point has covered several findings.
	Note string `json:",omitempty"`
}

// acceptLine shows how to accept a failure, on whichever replica it occurs. It names the finding
// and not the kind of fault, which may lead to other bugs too.
func acceptLine(failure *finding.Failure, roles runner.Roles) string {
	v := failure.Violation
	f := Finding{Invariant: v.PlainName(), Subject: finding.Pattern(v.Subject), Window: string(v.Window)}
	switch {
	case v.Lock != "":
		f.Subject, f.Message = "", v.Lock
	case f.Subject != "":
	case v.Site != "" && finding.Mentions(v.What, v.Site):
		f.Message = v.Site
	default:
		f.Message = constantPart(v.What, failure.Outcome.Journal.Processes)
	}
	if needed := roles.In(failure.Outcome); len(failure.Roles()) > 0 && len(needed) > 0 {
		f.Replica = needed[0]
	}
	return fmt.Sprintf("\naccept    Options{Accept: []simtest.Finding{{%s, Reason: \"…\"}}}\n", f)
}

// constantPart returns the longest part of a message's first clause that has neither a number nor
// the name of a process.
func constantPart(what string, processes []string) string {
	headline, _, _ := strings.Cut(clip.FirstLine(what), "; ")
	headline, _, _ = strings.Cut(headline, limitHintStart)
	pattern := headline
	for _, name := range processes {
		pattern = regexp.MustCompile(`\b`+regexp.QuoteMeta(name)+`\b`).ReplaceAllString(pattern, "*")
	}
	longest := slices.MaxFunc(strings.Split(finding.Pattern(pattern), "*"), func(a, b string) int { return len(a) - len(b) })
	if strings.TrimSpace(longest) == "" {
		return headline
	}
	return longest
}

// acceptedInRun is what one run has passed over.
type acceptedInRun struct {
	accept []Finding
	met    map[int][]finding.Violation // the distinct ones, by index of accept
}

// accepts reports whether a violation is accepted whatever the faults.
func (a *acceptedInRun) accepts(v finding.Violation) (accepted bool) {
	for i, f := range a.accept {
		if f.known().NeedsFault() || !f.known().Describes(v) {
			continue
		}
		if a.met == nil {
			a.met = map[int][]finding.Violation{}
		}
		a.met[i], accepted = withDistinct(a.met[i], v), true
	}
	return accepted
}

// withDistinct keeps two findings at most, which is enough to show that an entry covers several.
func withDistinct(met []finding.Violation, v finding.Violation) []finding.Violation {
	if len(met) < 2 && !slices.ContainsFunc(met, v.SameFinding) {
		return append(met, v)
	}
	return met
}

// acceptedTotals adds up the runs of a search, which are concurrent.
type acceptedTotals struct {
	mutex    sync.Mutex
	runs     map[int]int                 // by index of Options.Accept
	findings map[int][]finding.Violation // the distinct ones
}

func (t *acceptedTotals) add(entry int, all ...finding.Violation) {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	if t.runs == nil {
		t.runs, t.findings = map[int]int{}, map[int][]finding.Violation{}
	}
	t.runs[entry]++
	for _, v := range all {
		t.findings[entry] = withDistinct(t.findings[entry], v)
	}
}

func (t *acceptedTotals) any() bool {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	return len(t.runs) > 0
}

// counts returns the runs by index of Options.Accept.
func (t *acceptedTotals) counts() map[int]int {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	return maps.Clone(t.runs)
}

// addTo is called after the last run. If an entry has covered several findings, one of them may be
// new. That is a warning, unless the entry names the fault that they all need.
func (t *acceptedTotals) addTo(report *Report, o Options) {
	for i, f := range o.Accept {
		accepted := Accepted{Finding: f, Runs: t.runs[i]}
		switch several := f.coversSeveral(t.findings[i]); {
		case several == "":
		case f.known().NeedsFault():
			accepted.Note = several
			o.progress("note: " + several)
		default:
			report.warn(several)
		}
		if o.Plan == "" || accepted.Runs > 0 {
			report.Accepted = append(report.Accepted, accepted)
		}
	}
}

// coversSeveral says how to narrow an entry that has met distinct findings, or returns "".
func (f Finding) coversSeveral(met []finding.Violation) string {
	switch {
	case len(met) < 2 || f.Message != "":
	case !met[0].Window.MayBe(met[1].Window):
		return fmt.Sprintf("{%s} of Options.Accept covers repeats inside and outside the window before the record; give it a Window", f)
	case f.Subject == "":
		return fmt.Sprintf("{%s} of Options.Accept covers several findings, such as %q and %q; a Subject or a Message narrows it",
			f, clip.FirstLine(met[0].What), clip.FirstLine(met[1].What))
	case met[0].Site != met[1].Site:
		return fmt.Sprintf("{%s} of Options.Accept covers findings at %s and at %s; give it a Site",
			f, min(met[0].Site, met[1].Site), max(met[0].Site, met[1].Site))
	}
	return ""
}

const goneStart = "an accepted finding is gone, so remove it from Options.Accept: "

// unmet says why a search may have missed an accepted finding. It returns "" if that is gone.
func (r *Report) unmet(f Finding, o Options) string {
	shard, _ := o.shard()
	switch {
	case f.Invariant == noRace && !simos.WatchesRaces():
		return "not looked for without -race"
	case r.Cut != "" || len(r.Failures) > 0 || shard.Of > 1:
		return "not met in this partial search"
	}
	return ""
}
