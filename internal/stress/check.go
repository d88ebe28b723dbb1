package stress

// simtest.Stress: the whole search of a test in its own process, and what that prints.

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/attribute"
	"github.com/fencepost-sim/fencepost/internal/core/runner"
	"github.com/fencepost-sim/fencepost/internal/core/text/inert"
)

// Check searches a test for as long as request.Patience, and reports the result to t.
func Check(t *testing.T, host Host, test func(*testing.T), request Request) {
	t.Helper()
	printResult(t, host, test, searchWholly(t, host, test, request))
}

// searchWholly runs slices until the budget is spent, and returns their results as one.
func searchWholly(t *testing.T, host Host, test func(*testing.T), request Request) Result {
	t.Helper()
	deadline := time.Now().Add(request.Patience)
	var all Result
	for {
		request.Budget = time.Until(deadline)
		result, err := searchSlice(t, host, test, request, nil)
		if err != nil {
			t.Fatal(err)
		}
		all.Add(result)
		request.State = result.State
		failsAlways := slices.ContainsFunc(result.Findings, func(f Finding) bool { return f.Class == AlwaysFails })
		isOver := result.Status != Searched || result.State.Complete || request.Replay || failsAlways
		if isOver || time.Now().After(deadline) {
			return all
		}
	}
}

var noteKeys = map[NoteKind]attribute.Key{
	Incomplete:     attribute.Incomplete,
	Obsolete:       attribute.Obsolete,
	AcceptedMet:    attribute.Accepted,
	AcceptedNotMet: attribute.Accepted,
}

func printResult(t *testing.T, host Host, test func(*testing.T), result Result) {
	t.Helper()
	for _, note := range result.Notes {
		text := note.String()
		if note.Kind == Incomplete {
			text = "not simulated: " + note.Subject
		}
		t.Log(inert.Text(text))
		if key, ok := noteKeys[note.Kind]; ok {
			host.Notify(t, key, text)
		}
	}
	passesUnsimulated := sync.OnceValue(func() bool { return t.Run("unsimulated", test) })
	failsAlways := slices.IndexFunc(result.Findings, func(f Finding) bool { return f.Class == AlwaysFails })
	var doubt string
	switch {
	case failsAlways < 0:
	case result.Findings[failsAlways].Measures: // a real run's figures would include the search
		doubt = result.Unchecked + ", and fails in every simulated run: " + inert.Text(result.Findings[failsAlways].Reason(t.Name()))
		result.Findings = slices.DeleteFunc(result.Findings, func(f Finding) bool {
			return f.Measures && f.Violation.Property != NoRace
		})
	case passesUnsimulated():
		t.Skipf("%s: %s%s", NotSimulated, OnlyWhenSimulated, inert.Text(result.Findings[failsAlways].Reason(t.Name())))
	}
	for i, f := range result.Findings {
		reason := inert.Text(f.Reason(t.Name()))
		switch {
		case f.Replay.Lost:
			doubt = DoesNotReplay + reason + "; " + strings.Join(strings.Fields(f.Replay.Difference), " ")
		case f.Class == Doubtful && (result.Unchecked != "" || passesUnsimulated()):
			doubt = InDoubt(f.Violation) + reason
		case f.Class == Timing:
			t.Logf("%s (%s): %s", f.Class, f.Condition(), reason)
		default:
			f.Text = "violated: " + reason + "\n" + inert.Text(f.Details()) + "\n" + footer(t, host, &f, i)
			host.Fail(t, f.Record)
		}
	}
	switch {
	case t.Failed():
	case doubt != "":
		t.Skipf("%s: %s", NotSimulated, doubt)
	case result.Status != Searched:
		t.Skipf("%s: %s", result.Status, inert.Text(result.Reason))
	case result.Unchecked != "":
		t.Skipf("%s: %s", NotSimulated, result.Unchecked)
	case len(result.Findings) == 0:
		t.Logf("no failure in %d runs", result.Runs)
	}
}

// footer writes the page of the test's finding with the given index. It returns the command that
// replays the failure, and the names of its files.
func footer(t *testing.T, host Host, f *Finding, index int) string {
	t.Helper()
	text := "reproduce " + f.Reproduce + "\n"
	if f.Page != "" {
		name := strings.TrimSuffix(filepath.Base(os.Args[0]), ".test") + "-" + t.Name()
		if index > 0 {
			name += fmt.Sprint("-", index+1)
		}
		path := runner.InPackage(filepath.Join(host.PageFolder, runner.FileName(name)+".html"))
		if err := host.WritePage(path, f.Page); err != nil {
			t.Error(err)
		}
		f.PageFile = filepath.Base(path)
		text += "report    " + path + "\n"
	}
	if f.Kept != "" {
		attribute.Set(t, attribute.Kept, f.Kept)
		text += "kept      " + f.Kept + ": commit it, and it is tried first from now on\n"
	}
	return text
}
