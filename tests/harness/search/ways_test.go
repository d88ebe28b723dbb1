//go:build fencepost_integration

package search

// One failure never hides another, and an entry of Options.Accept covers exactly one.

import (
	"context"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/simtest"
)

// keepPlans lets a test save its plans, and returns their folder. This package has no other test
// data.
func keepPlans(t *testing.T) string {
	folder, err := filepath.Abs("testdata")
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("FENCEPOST_KEEP", "yes")
	t.Cleanup(func() { _ = os.RemoveAll(folder) }) // git would show what remains
	return filepath.Join(folder, "simtest", t.Name())
}

// register serves one flag for each path. A request sets or clears its flag, and succeeds if that
// has changed it.
func register(w *simtest.World) (change func(method, flag string) bool) {
	flags := map[string]bool{}
	w.Serve("flags", http.HandlerFunc(func(reply http.ResponseWriter, r *http.Request) {
		set := r.Method == http.MethodPut
		if flags[r.URL.Path] == set {
			reply.WriteHeader(http.StatusConflict)
		}
		flags[r.URL.Path] = set
	}))
	return func(method, flag string) bool {
		for {
			request, _ := http.NewRequest(method, "http://flags/"+flag, nil) // the URL is valid
			if response, err := http.DefaultClient.Do(request); err == nil {
				response.Body.Close()
				return response.StatusCode == http.StatusOK
			}
			time.Sleep(time.Second)
		}
	}
}

// twoLosses loses its job in two ways: the producer marks it as sent before it sends it, and each
// worker removes it before it runs it.
func twoLosses(w *simtest.World) {
	change := register(w)
	jobs := w.AtLeastOnce("no job is lost", "job")
	done := false
	w.Go("producer", func(context.Context, *simtest.Process) error {
		if change(http.MethodPut, "sent") {
			change(http.MethodPut, "ready")
		}
		return nil
	})
	for _, name := range []string{"ann", "bob"} {
		w.Go(name, func(ctx context.Context, p *simtest.Process) error {
			for ; ctx.Err() == nil; time.Sleep(10 * time.Second) {
				if change(http.MethodDelete, "ready") {
					jobs.Did(p, "job")
					done = true
				}
			}
			return nil
		})
	}
	w.Until(func() bool { return done })
}

var printedField = regexp.MustCompile(`(\w+): ("(?:[^"\\]|\\.)*")`)

// printedEntries reads the accept lines of a Check, as the compiler would.
func printedEntries(text string) []simtest.Finding {
	var entries []simtest.Finding
	for line := range strings.Lines(text) {
		if !strings.HasPrefix(line, "accept ") {
			continue
		}
		fields := map[string]string{}
		for _, field := range printedField.FindAllStringSubmatch(line, -1) {
			fields[field[1]], _ = strconv.Unquote(field[2]) // %q has printed it
		}
		entries = append(entries, simtest.Finding{
			Invariant: fields["Invariant"], Subject: fields["Subject"], Message: fields["Message"],
			Replica: fields["Replica"], Window: fields["Window"], Reason: "known",
		})
	}
	return entries
}

func TestTwoWaysToBreakOneInvariantAreTwoCauses(t *testing.T) {
	options := simtest.Options{KeepGoing: true, Runs: 10}
	text := checked(t, options, twoLosses)
	entries := printedEntries(text)
	if wantAll(t, text, "2 causes:"); len(entries) != 2 {
		t.Fatalf("%d entries in:\n%s", len(entries), text)
	}
	for i := range entries {
		options.Accept = entries[i : i+1]
		if rest := printedEntries(checked(t, options, twoLosses)); len(rest) != 1 || rest[0] != entries[1-i] {
			t.Errorf("with %v accepted, these remain: %v", entries[i], rest)
		}
	}
	options.Accept = entries
	if text := checked(t, options, twoLosses); strings.Contains(text, "violated: ") {
		t.Errorf("with both accepted:\n%s", text)
	}
}

// unfenced has two replicas that rely on a lease, although a pause may outlast it.
func unfenced(w *simtest.World) {
	var expires time.Time
	w.Serve("lock", http.HandlerFunc(func(reply http.ResponseWriter, _ *http.Request) {
		if time.Now().Before(expires) {
			reply.WriteHeader(http.StatusConflict)
			return
		}
		expires = time.Now().Add(5 * time.Second)
	}))
	holders := w.AtMostOne("one holder")
	for _, name := range []string{"a", "b"} {
		w.Go(name, func(_ context.Context, p *simtest.Process) error {
			for acquired := false; !acquired; {
				time.Sleep(time.Second)
				if response, err := http.Post("http://lock/", "", nil); err == nil {
					response.Body.Close()
					acquired = response.StatusCode == http.StatusOK
				}
			}
			holders.Enter(p)
			time.Sleep(3 * time.Second)
			holders.Leave(p)
			return nil
		})
	}
}

func TestAPrintedEntryHoldsOnEveryReplica(t *testing.T) {
	options := simtest.Options{KeepGoing: true, Lease: 5 * time.Second, Without: []faults.Kind{faults.SetClock}}
	text := checked(t, options, unfenced)
	options.Accept = printedEntries(text)
	if len(options.Accept) != 1 {
		t.Fatalf("%d entries in:\n%s", len(options.Accept), text)
	}
	if text := checked(t, options, unfenced); strings.Contains(text, "violated: ") {
		t.Errorf("with %v accepted:\n%s", options.Accept, text)
	}
}

func TestAPlanIsKeptBesideItsTestUnderChdir(t *testing.T) {
	folder := keepPlans(t)
	t.Chdir(t.TempDir())
	checked(t, simtest.Options{Runs: simtest.NoRuns}, twoLosses)
	if plans, _ := filepath.Glob(filepath.Join(folder, "*.txt")); len(plans) != 1 {
		t.Fatalf("%s has the plans %q", folder, plans)
	}
	wantAll(t, checked(t, simtest.Options{}, twoLosses), "fails again")
}
