//go:build fencepost_integration

package queuetest_test

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/simtest/queuetest"
)

// recorder keeps what a Check prints, and does not fail.
type recorder struct {
	testing.TB
	text strings.Builder
}

func (r *recorder) Error(values ...any)                 { fmt.Fprintln(&r.text, values...) }
func (r *recorder) Errorf(format string, values ...any) { r.Error(fmt.Sprintf(format, values...)) }
func (r *recorder) Log(values ...any)                   { r.Error(values...) }

func mustContain(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Fatalf("want %q in:\n%s", part, text)
		}
	}
}

func TestBrokenCellLeadsToItsCommandAndItsPage(t *testing.T) {
	folder := t.TempDir()
	report := flag.Lookup("simtest.report").Value
	defer report.Set(report.String())
	if err := report.Set(folder); err != nil {
		t.Fatal(err)
	}
	r := &recorder{TB: t}
	queuetest.Check(r, only(faults.LoseCall), toyClaims, openToy(slowAfterError, 4))
	const plan = "fault lose-request process=worker-1 point=redis.eval"
	mustContain(t, r.text.String(), "violated: "+queuetest.JobsEnd, "This is late, not lost", "crash table of the job queue",
		"LATE: job-2", "after an error × lost request", "LATE 599s", "-simtest.plan '"+plan)
	read := func(pattern string) (name, html string) {
		names, _ := filepath.Glob(filepath.Join(folder, pattern))
		if len(names) != 1 {
			t.Fatalf("%s matches %q", pattern, names)
		}
		data, err := os.ReadFile(names[0])
		if err != nil {
			t.Fatal(err)
		}
		return filepath.Base(names[0]), string(data)
	}
	cell, html := read("*lost-request.html")
	mustContain(t, html, "Crash table of the job queue", "returns an error for job-2")
	_, html = read("*table.html")
	mustContain(t, html, `<td class="broken"><a href="`+cell+`"`, plan, `<td class="harm">`, `<td class="ok">`, `<td class="unchecked">off`,
		"<b>late</b></dt><dd>the work goes on", "<code>Recovery: 9s</code></li>", "<code>Fencing</code> <b>was not checked.</b>")
}

func TestKeptPlanFailsAgainWithoutASearch(t *testing.T) {
	t.Cleanup(func() { os.RemoveAll(filepath.Join("testdata", "simtest", t.Name())) })
	t.Setenv("FENCEPOST_KEEP", "yes")
	for _, want := range []string{"\nkept      ", "fails again: " + queuetest.JobsEnd} {
		r := &recorder{TB: t}
		queuetest.Check(r, only(faults.Terminate), toyClaims, openToy(dropsAtShutdown, 4))
		mustContain(t, r.text.String(), want)
	}
}
