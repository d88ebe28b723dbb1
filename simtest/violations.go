package simtest

// How a run records its violations, and whether one ends it.

import (
	"cmp"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/runner"
	"github.com/fencepost-sim/fencepost/internal/core/search"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
	"github.com/fencepost-sim/fencepost/internal/stress"
)

// About names what the error of a check concerns, such as a key or a job. Errors of one invariant
// with different subjects are different findings, so accepting one does not hide the other. A check
// may return several with [errors.Join]. About returns nil for a nil error.
func About(subject string, err error) error {
	if err == nil {
		return nil
	}
	return &breach{error: err, subject: subject}
}

// breach is the error of a check, with the identity of its finding.
type breach struct {
	error
	subject string
	origin
	missing bool           // see finding.Violation
	first   finding.Effect // of a repeated job
}

func (b *breach) Unwrap() error { return b.error }

// origin is who has reported to an invariant, and from which line.
type origin struct {
	process string
	pc      uintptr
}

// originOf is called by the method that the user's code has called.
func originOf(p *Process) origin {
	var pc [1]uintptr
	runtime.Callers(3, pc[:])
	return origin{p.Name(), pc[0]}
}

func (o origin) line() finding.Source {
	if o.pc == 0 {
		return finding.Source{}
	}
	frame, _ := runtime.CallersFrames([]uintptr{o.pc}).Next()
	return simos.SourceOf(frame)
}

// violationsOf returns one violation for each subject that the error of a check names. Other joined
// errors stay one violation, unless accepting one of them would hide the rest.
func (w *World) violationsOf(invariant string, err error) (all []finding.Violation) {
	b, identified := errors.AsType[*breach](err)
	inner := err
	for (!identified || inner != error(b)) && errors.Unwrap(inner) != nil {
		inner = errors.Unwrap(inner)
	}
	if joined, is := inner.(interface{ Unwrap() []error }); is && (identified || w.acceptsOneOf(invariant, inner, joined.Unwrap())) {
		for _, one := range joined.Unwrap() {
			all = append(all, w.violationsOf(invariant, one)...)
		}
	} else if identified {
		all = append(all, finding.Violation{
			Property: invariant, What: err.Error(), Process: b.process, Site: b.line().String(), At: b.line(),
			Subject: b.subject, Missing: b.missing, First: b.first,
		})
	} else if err != nil {
		all = append(all, finding.Violation{Property: invariant, What: err.Error()})
	}
	return all
}

func (w *World) acceptsOneOf(invariant string, whole error, parts []error) bool {
	if rejoined := errors.Join(parts...); rejoined == nil || rejoined.Error() != whole.Error() {
		return false // one error with several causes, as from fmt.Errorf
	}
	return slices.ContainsFunc(w.accepted.accept, func(f Finding) bool {
		return f.Message != "" && slices.ContainsFunc(parts, func(part error) bool {
			return part != nil && f.known().Describes(finding.Violation{Property: invariant, What: part.Error()})
		})
	})
}

// verdict is what a run has violated so far.
type verdict struct {
	violations []finding.Violation // those that the options do not accept outright
	races      []finding.Violation
	repeats    []finding.Violation // see finding.Outcome.Repeats
	accepted   acceptedInRun
	// goesOn selects the violations after which the run continues, besides the accepted ones.
	goesOn     func(finding.Violation) bool
	stopped    bool           // by a violation
	violatedAt *time.Duration // the time of the last one, accepted or not
	fired      firedFaults
	// processRoles says which processes are replicas of each other.
	processRoles runner.Roles
	// ofTest says that the run is that of an ordinary test.
	ofTest bool
	// test is that test, once its world is built.
	test *stress.Test
	// target is the failure that the search of that test is aimed at, or nil.
	target *stress.Target
}

// maxRepeats bounds the memory of a test that fails in a loop.
const maxRepeats = 1000

// withReadings adds the calls with which an ordinary test has measured memory so far.
func (w *World) withReadings(v finding.Violation) finding.Violation {
	seen := w.stores.kernel.Unsimulated()
	v.Measured = seen.Measured
	switch {
	case seen.MisreadsProcs && w.test != nil: // it may only prepare a reading that comes later
		v.Measured = cmp.Or(w.test.Measured(), v.Measured)
	case seen.Measured != "":
		v.Readings = &seen.Readings
	}
	return v
}

// record adds a violation, and reports whether the run may go on.
func (w *World) record(v finding.Violation) (goesOn bool) {
	v.Step, v.Time, v.Late = w.core.Journal().Steps(), w.Now(), w.testEnded && v.Property != stress.Succeeds
	v.Expired = w.stores.kernel.Expired()
	if v.Property != stress.NoRace {
		seen := w.stores.kernel.Unsimulated()
		v.SeesSynctestTime, v.SynctestTime = seen.SeesSynctestTime, seen.SynctestTime
	}
	v = w.withReadings(v)
	if w.ofTest && w.followsFromAssertion(v) {
		return v.Assertion && w.goesOn(v)
	}
	if w.violatedAt = &v.Time; w.accepted.accepts(v) {
		return true
	}
	// Whether the violation needs the accepted fault shows only in a run without that fault.
	mayBeAccepted := func(v finding.Violation) bool {
		return slices.ContainsFunc(w.accepted.accept, func(f Finding) bool {
			known := f.known()
			names := func(fault faults.Fault) bool { return known.Names(fault, w.processRoles) }
			return known.NeedsFault() && known.Describes(v) && slices.ContainsFunc(w.injected(), names)
		})
	}
	excusable := mayBeAccepted(v)
	v.OffTarget = int(finding.Exact - w.target.Match(v))
	isKnown := slices.ContainsFunc(w.violations, func(known finding.Violation) bool {
		return known.SameFinding(v) && mayBeAccepted(known) == excusable
	})
	switch {
	case !isKnown:
		w.violations = append(w.violations, v)
	case w.ofTest && len(w.repeats) < maxRepeats:
		w.repeats = append(w.repeats, v)
	}
	return excusable || w.goesOn(v)
}

// firedFaults are those among the first events of a journal.
type firedFaults struct {
	faults []faults.Fault
	events int
}

// injected returns the faults that have fired so far. It scans each event once, since a process
// with an accepted panic may raise it thousands of times.
func (w *World) injected() []faults.Fault {
	for events := w.core.Journal().Events; w.fired.events < len(events); w.fired.events++ {
		if fault, is := search.FaultOf(&events[w.fired.events]); is {
			w.fired.faults = append(w.fired.faults, fault)
		}
	}
	return w.fired.faults
}

// raise ends the run with a violation, unless that is accepted or known: it would hide the others.
func (w *World) raise(v finding.Violation) {
	if !w.stopped && !w.record(v) {
		w.stopped = true
		w.core.End(endedByViolation)
	}
}

// fail raises a violation that its invariant alone identifies.
func (w *World) fail(property, what string) {
	w.raise(finding.Violation{Property: property, What: what})
}

// failInKernel raises a violation that the kernel is reporting.
func (w *World) failInKernel(property, what string) {
	at := w.stores.kernel.Culprit
	v := finding.Violation{Property: property, What: what, Process: at.Host, Test: at.Test, InCode: !at.InTest, Caller: at.Caller}
	v.At = at.At
	v.Site = at.Site
	if w.ofTest {
		v.Frames = at.Stack
	}
	v.Explicit = at.Explicit
	v.ForTest = at.ForTest
	v.BlocksCall = at.BlocksCall
	w.raise(waiting(v, at.Wait))
}

// waiting adds where a hang, a leak or a deadlock waits, and for which mutex. wait may be zero.
func waiting(v finding.Violation, wait simos.Wait) finding.Violation {
	if v.WaitsAt, v.Lock = wait.At, wait.Lock; v.Lock != "" {
		v.What, v.InCode = v.What+"\n  "+v.Lock, !strings.Contains(v.Lock, "_test.go:")
	}
	return v
}

// endedByViolation is the end reason of a run that a violation cut short.
const endedByViolation = journal.EndedByViolation

// serverPanicked raises the panic of a handler of World.Serve, at a place of package panicked.
func (w *World) serverPanicked(host string, value any, place string) {
	site, _, _ := strings.Cut(place, " ")
	what := fmt.Sprintf("the server %s panics: %v, at %s", host, value, place)
	w.raise(finding.Violation{Property: "no server panics", What: what, Process: host, Site: site, At: finding.LineAmong(site)})
}
