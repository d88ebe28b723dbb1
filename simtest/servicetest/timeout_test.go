//go:build fencepost_integration

package servicetest_test

import (
	"bufio"
	"context"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/testutil/documented"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
)

// mailer calls atExit when it gets SIGTERM.
func mailer(atExit func()) func(*simtest.World) servicetest.Endpoint {
	serve := func(w http.ResponseWriter, r *http.Request) {
		if mail(r.URL.Path) != nil {
			w.WriteHeader(http.StatusBadGateway)
		}
	}
	run := func(ctx context.Context, _ *simtest.Process) error {
		go http.ListenAndServe(":80", http.HandlerFunc(serve))
		<-ctx.Done()
		atExit()
		return nil
	}
	return func(w *simtest.World) servicetest.Endpoint {
		w.Serve("registry.example", http.NotFoundHandler())
		request := func(id string) *http.Request { return httptest.NewRequest("POST", "/"+id, nil) }
		return servicetest.Endpoint{Run: run, Request: request, Host: "mail.example"}
	}
}

var recovers = servicetest.Claims{Recovery: 10 * time.Second}

func TestATableFailsBeforeTheTimeoutWhateverItsBudget(t *testing.T) {
	t.Setenv("FENCEPOST_FRESH_REPLAY", "off")
	r := &recorder{TB: t}
	servicetest.CheckEndpoint(hurried{r}, simtest.Options{Budget: time.Hour}, recovers, mailer(func() {}))
	for _, want := range []string{"some outcomes may be missing, since the test's -timeout was near", "crash table of the service", "not run", "\nfailed: "} {
		mustContain(t, r.text.String(), want)
	}
}

// limited is a test with a -timeout.
type limited struct {
	*recorder
	ends time.Time
}

func (l limited) Deadline() (time.Time, bool) { return l.ends, true }

func TestTableThatIsCutStillHasItsWindows(t *testing.T) {
	t.Setenv("FENCEPOST_FRESH_REPLAY", "off")
	whole, err := servicetest.Explore(simtest.Options{}, twoWrites)
	if err != nil {
		t.Fatal(err)
	}
	// The last three seconds belong to the report. The later runs wait for those.
	documented.Verbose(t, false)
	r := limited{&recorder{TB: t}, time.Now().Add(9 * time.Second)}
	cut := make(chan struct{})
	time.AfterFunc(time.Until(r.ends)-3*time.Second+10*time.Millisecond, func() { close(cut) })
	var runs atomic.Int64
	servicetest.Check(r, simtest.Options{}, changed(twoWrites, func(*servicetest.Service) {
		if runs.Add(1) > int64(whole.Runs/2) {
			<-cut
		}
	}))
	mustContain(t, r.text.String(), "since the test's -timeout was near", " planned runs")
	extents := regexp.MustCompile(`-timeout was near after (\d+ runs), at \d+ of \d+ `).FindAllStringSubmatch(r.text.String(), -1)
	if len(extents) != 1 {
		t.Fatalf("want one line that counts the runs of all stages, got:\n%s", r.text.String())
	}
	mustContain(t, r.text.String(), " in "+extents[0][1]) // the total of the summary
	mustShow(t, r.text.String(), `finding 1: POST /pay stops halfway and loses redis:order
		if a call of api fails
		{record}… SETNX seen 1 done
		{effect} SET order … fails: …`)
}

func TestTimeoutEndsTheRunsWithoutFaults(t *testing.T) {
	cut := make(chan struct{})
	time.AfterFunc(5*time.Second, func() { close(cut) }) // the last third belongs to the report
	var runs atomic.Int64
	text := untilFatalWithin(t, 7*time.Second, changed(twoWrites, func(*servicetest.Service) {
		if runs.Add(1) > 2 {
			<-cut
		}
	}))
	mustContain(t, text, "-timeout is near, and no fault has been injected yet")
}

func TestAGivenPlanReachesTheFinalShutdown(t *testing.T) {
	for _, replica := range []string{"replica-1", "replica-2"} {
		options := simtest.Options{Plan: "fault crash process=" + replica + " point=http.registry.example position=before span=5s"}
		servicetest.CheckEndpoint(t, options, recovers, mailer(func() { http.Get("http://registry.example/leave") }))
	}
}

func TestFindingsArePrintedIfTheTimeoutComesWhileTheyAreTraced(t *testing.T) {
	t.Setenv("FENCEPOST_FRESH_REPLAY", "off")
	options := likely(faults.Crash)
	var planned atomic.Int64
	if _, err := servicetest.Explore(options, changed(twoWrites, func(*servicetest.Service) { planned.Add(1) })); err != nil {
		t.Fatal(err)
	}
	reader, writer, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer writer.Close()
	defer func(usual *os.File) { os.Stderr = usual }(os.Stderr)
	os.Stderr = writer
	var rescued strings.Builder
	printed := make(chan struct{})
	go func() {
		defer close(printed)
		reader.SetReadDeadline(time.Now().Add(time.Minute))
		for lines := bufio.NewScanner(reader); lines.Scan() && !strings.HasPrefix(lines.Text(), "reproduce"); {
			rescued.WriteString(lines.Text() + "\n")
		}
	}()

	r := limited{&recorder{TB: t}, time.Now().Add(9 * time.Second)}
	servicetest.Check(r, options, changed(twoWrites, func(*servicetest.Service) {
		if planned.Add(-1) < 0 { // a replay, which is far slower than the run has been
			<-printed
		}
	}))
	<-printed
	mustContain(t, rescued.String(), "-timeout is about to end the test", "finding 1: POST /pay stops halfway and loses redis:order")
}
