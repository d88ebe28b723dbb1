package simtest

// The assertions that a program makes with the Antithesis SDK. Type Assertion has the rules.

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/antithesis"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay"
	"github.com/fencepost-sim/fencepost/internal/core/text/notes"
	"github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// Assertion counts the runs that reached an assertion of the Antithesis Go SDK. As in the SDK,
// calls with the same message are one assertion.
//
// The SDK lets a program or a library state invariants without importing Fencepost. It needs no
// build tag, and is unchanged outside a simulation. Inside one:
//
//   - Always, AlwaysOrUnreachable, Unreachable and their variants are invariants, named by their
//     message.
//   - Sometimes, Reachable and their variants are only counted, also if never true.
//   - Package random follows the seed, and lifecycle.SetupComplete stands for [World.Ready].
//   - lifecycle.SendEvent and guidance are ignored.
//
// The log lists each Always of your module that no run has reached, if its message is a literal.
// Such an assertion fails no test, unless the test has checked nothing else. To require that
// something happens, use [World.Sometimes].
//
// Versions 0.3.8 to 0.9.0 work, enabled or no-op. What is unknown in another version is reported as
// not simulated, as are all assertions without the deterministic runtime.
// ANTITHESIS_SDK_LOCAL_OUTPUT gets a simulation's assertions only from w.Exec and isolated
// processes. Elsewhere the SDK's own code is skipped, because it remembers earlier runs.
type Assertion struct {
	Message string
	// Site is the file and line of a call.
	Site string
	// Invariant is true for Always, Unreachable and their variants, and false for Sometimes,
	// Reachable and theirs.
	Invariant bool
	// Reached counts the runs that evaluated it. Held counts those of them in which an invariant
	// was always true, or another assertion was true at least once.
	Reached, Held int
}

type assertionKey struct {
	message   string
	invariant bool
}

// sdkRun is what one run has seen of the SDK.
type sdkRun struct {
	assertions map[assertionKey]*Assertion
	linked     bool          // a program of World.Exec has assertions
	ready      time.Duration // the virtual time of the first SetupComplete
}

// ownCodeAsserts allows for assertions that only a fault leads to.
func ownCodeAsserts() bool { return simos.Available() && simos.LinkedSDK().Asserts }

// calledSDK neither blocks nor adds to the journal unless an invariant fails, so a program runs as
// it does without its assertions.
func (w *World) calledSDK(call antithesis.Call) {
	switch call.Kind {
	case antithesis.Unknown:
		text := fmt.Sprintf("%s of this version of the Antithesis SDK is not understood, so its calls are not checked", call.Function)
		if unknown := notes.Of(text); !slices.Contains(w.limits, unknown) {
			w.limits = append(w.limits, unknown)
		}
	case antithesis.SetupComplete:
		w.sdk.ready = cmp.Or(w.sdk.ready, w.elapsed())
	case antithesis.Invariant, antithesis.Goal:
		if w.sdk.count(call); call.Kind == antithesis.Invariant && !call.Holds && !call.Declared {
			w.sdkAssertionFailed(call)
		}
	}
}

func (r *sdkRun) count(call antithesis.Call) {
	key := assertionKey{call.Message, call.Kind == antithesis.Invariant}
	a := r.assertions[key]
	if a == nil {
		a = &Assertion{Message: call.Message, Site: call.Site, Invariant: key.invariant}
		if a.Site == "" {
			_, a.Site, _ = simos.SDKCaller()
		}
		if r.assertions == nil {
			r.assertions = map[assertionKey]*Assertion{}
		}
		r.assertions[key] = a
	}
	switch {
	case call.Declared:
		return
	case call.Holds && (!a.Invariant || a.Reached == 0):
		a.Held = 1
	case !call.Holds && a.Invariant:
		a.Held = 0
	}
	a.Reached = 1
}

func (w *World) sdkAssertionFailed(call antithesis.Call) {
	at, site, stack := simos.SDKCaller()
	site = cmp.Or(call.Site, site)
	invariant := call.Message
	if strings.TrimSpace(invariant) == "" {
		invariant = "the assertion at " + site
	}
	process, who := simos.Current(), "the test"
	if process != nil {
		who = (*Process)(nil).Name()
	}
	what := fmt.Sprintf("%s fails %s at %s", who, call.Function, site)
	if details := call.Details(); details != "" {
		what += ", with " + details
	}
	what += stack
	v := finding.Violation{Property: invariant, What: what, Process: who, Site: site, At: finding.LineAmong(site, at)}
	if w.accepted.accepts(v) {
		return
	}
	fail := func() { w.raise(v) }
	if world.InstanceOf(process) != nil {
		world.InstanceOf(process).Report(fmt.Sprintf("✗ fails the assertion %q at %s", call.Message, site), fail)
	} else {
		fail()
	}
}

// sdkTotals adds up the runs of a search, which are concurrent.
type sdkTotals struct {
	mutex      sync.Mutex
	assertions map[assertionKey]Assertion
}

func (t *sdkTotals) add(run *sdkRun) {
	if run.assertions == nil {
		return
	}
	t.mutex.Lock()
	defer t.mutex.Unlock()
	if t.assertions == nil {
		t.assertions = map[assertionKey]Assertion{}
	}
	for key, a := range run.assertions {
		sum := *a
		if before, known := t.assertions[key]; known {
			sum.Site, sum.Reached, sum.Held = min(before.Site, a.Site), before.Reached+a.Reached, before.Held+a.Held
		}
		t.assertions[key] = sum
	}
}

func (t *sdkTotals) has(invariant string) bool {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	_, known := t.assertions[assertionKey{invariant, true}]
	return known
}

func (t *sdkTotals) evaluated() bool {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	return slices.ContainsFunc(slices.Collect(maps.Values(t.assertions)), func(a Assertion) bool { return a.Reached > 0 })
}

// declaredAssertions lists those in the source of the user's packages that the test links.
var declaredAssertions = sync.OnceValue(func() []antithesis.Call {
	if !simos.Available() {
		return nil
	}
	return antithesis.Scan(simos.LinkedSDK().Packages)
})

// addTo completes the report of a search that is over.
func (t *sdkTotals) addTo(r *Report, options Options) {
	var unreached sdkRun
	for _, call := range declaredAssertions() {
		if _, met := t.assertions[assertionKey{call.Message, true}]; !met && !call.MayBeUnreached() && options.Plan == "" {
			unreached.count(call)
		}
	}
	t.add(&unreached)
	r.Assertions = slices.SortedFunc(maps.Values(t.assertions), func(a, b Assertion) int {
		return cmp.Or(cmp.Compare(a.Message, b.Message), cmp.Compare(fmt.Sprint(a), fmt.Sprint(b)))
	})
	if text := uncheckedSDK(); text != "" {
		r.NotSimulated = append(r.NotSimulated, text)
	}
}

// uncheckedSDK says why the assertions that the test binary has do not count. It may return "".
func uncheckedSDK() string {
	switch {
	case !simos.Available() && overlay.ImportsAntithesis():
		return "assertions of the Antithesis SDK are not checked without the deterministic runtime: " + missingRuntime()
	case simos.Available() && len(simos.LinkedSDK().NotUnderstood) > 0:
		return "this version of the Antithesis SDK is not understood, so calls of these packages are not checked: " +
			strings.Join(simos.LinkedSDK().NotUnderstood, ", ")
	}
	return ""
}

func (r *Report) logAssertions(t testing.TB) {
	t.Helper()
	var lines strings.Builder
	invariants, goals, met := 0, 0, 0
	for _, a := range r.Assertions {
		switch {
		case a.Invariant && a.Reached > 0:
			invariants++
		case a.Reached == 0:
			fmt.Fprintf(&lines, "\nnever reached: %q (%s)", a.Message, a.Site)
		case a.Held == 0:
			fmt.Fprintf(&lines, "\nnever true, though reached in %d runs: %q (%s)", a.Reached, a.Message, a.Site)
		default:
			met++
			fmt.Fprintf(&lines, "\ntrue in %d runs: %q (%s)", a.Held, a.Message, a.Site)
		}
		if !a.Invariant {
			goals++
		}
	}
	if len(r.Assertions) > 0 {
		t.Logf("the program's assertions: %d reached as invariants; %d of %d Sometimes and Reachable were true%s",
			invariants, met, goals, &lines)
	}
}
