package simtest

// A failed assertion of a run, by t.Error, t.Fatal or a library that calls them, is a violation of
// that run. It must not reach the test: each run of a search would repeat it, and none has a plan.

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"regexp"
	"runtime"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
	"github.com/fencepost-sim/fencepost/internal/core/text/ginkgo"
	"github.com/fencepost-sim/fencepost/internal/core/timeline"
	"github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// errFatal is the panic that ends a check after t.Fatal.
var errFatal = errors.New("simtest: a check has called t.Fatal")

// interceptTest takes the assertions of the run from now on. With mute it drops what the run logs.
func (w *World) interceptTest(mute bool) {
	if !simos.Available() {
		return
	}
	hooks.Runtime.OnTest(func(call hooks.SimTestCall) bool {
		if call.Failed {
			w.assertionFailed(call)
		} else if process := simos.Current(); process != nil {
			process.Print(call.Site + call.Message)
		}
		return call.Failed || mute
	})
}

var (
	// harnessFrames matches the lines of testify's "Error Trace" that are not the user's.
	harnessFrames = func() *regexp.Regexp {
		_, file, _, _ := runtime.Caller(0)
		root := regexp.QuoteMeta(path.Dir(path.Dir(file)))
		return regexp.MustCompile(`(?m)^\s+(` + root + `/(sim|simtest|internal)/.*|.*\bruntime/(asm_.*|pprof/.*)):\d+\n`)
	}()
	testifyError = regexp.MustCompile(`(?m)^\s+Error:\s+(.*)`)
)

// tidyMessage gives a message of testify a first line, which summaries show alone.
func tidyMessage(message string) string {
	if headline := testifyError.FindStringSubmatch(message); headline != nil && strings.HasPrefix(message, "\n") {
		message = strings.TrimRight(headline[1], ": ") + harnessFrames.ReplaceAllString(message, "")
	}
	return strings.Trim(message, "\n")
}

// withLastOutput explains a failure that has no message of its own by what was printed last.
func withLastOutput(w *World, what string) string {
	const maxLines = 24
	output := w.core.Journal().Output
	if len(output) == 0 || output[len(output)-1].Note || strings.TrimSpace(output[len(output)-1].Text) == "" {
		return what
	}
	var lines []string
	for line := range strings.Lines(strings.TrimSpace(output[len(output)-1].Text)) {
		lines = append(lines, timeline.Printable(line))
	}
	return what + ", after printing: " + strings.Join(lines[:min(len(lines), maxLines)], "\n    ")
}

func (w *World) assertionFailed(call hooks.SimTestCall) {
	site := strings.TrimSuffix(call.Site, ": ")
	message := cmp.Or(tidyMessage(call.Message), withLastOutput(w, "it failed without a message"))
	process := simos.Current()
	if process == nil && w.checking {
		w.failedAssertion = cmp.Or(w.failedAssertion, About(site, errors.New(call.Site+message)))
		if call.Fatal {
			panic(errFatal)
		}
		return
	}
	if w.tableTakesAssertion(call.Site + message) {
		if call.Fatal {
			runtime.Goexit()
		}
		return
	}
	// Each line is an invariant of its own, so that shrinking keeps to it.
	v := finding.Violation{Property: "the assertion at " + site, What: message, Process: (*Process)(nil).Name(), Site: site}
	v.Assertion, v.Fatal, v.Bare = true, call.Fatal, call.Message == ""
	frames := simos.Sources(simos.Callers(0))
	v.At = finding.LineAmong(site, frames...)
	if simos.InTest() {
		v.Test = call.Test
		v.Stack = fmt.Sprint(frames)
		v.Frames = &frames
		if waits := process.LockedOut(); waits != "" {
			v.What += "\n  meanwhile the code is deadlocked:" + waits
			v.BlocksCall = true
		}
	}
	for _, v := range w.failedSpecs(v) {
		if failing := w.core.Hooks.Failing; failing != nil {
			failing(v.Site)
		}
		fail := func() { w.raise(v) }
		if world.InstanceOf(process) != nil {
			world.InstanceOf(process).Report("✗ fails the assertion at "+v.Site, fail)
		} else {
			fail()
		}
	}
	if call.Fatal {
		runtime.Goexit()
	}
}

// printed returns the output of the run so far.
func (w *World) printed() string {
	var output strings.Builder
	for _, written := range w.core.Journal().Output {
		output.WriteString(written.Text)
	}
	return output.String()
}

// failedSpecs returns a violation for each spec that Ginkgo has reported before it has failed its
// suite without a message. For any other assertion it returns only that.
func (w *World) failedSpecs(suite finding.Violation) []finding.Violation {
	if !suite.Bare || !w.ofTest {
		return []finding.Violation{suite}
	}
	var specs []finding.Violation
	for _, failure := range ginkgo.Read(w.printed()) {
		v := suite
		v.At = finding.Source{Path: failure.Path, Line: failure.Line, InTest: true}
		v.Site = v.At.String()
		v.Property = "the assertion at " + v.Site
		v.What = strings.TrimSpace(failure.Message + "\n" + failure.Spec)
		v.Bare = false
		specs = append(specs, v)
	}
	if len(specs) == 0 {
		return []finding.Violation{suite}
	}
	return specs
}
