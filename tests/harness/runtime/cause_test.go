//go:build fencepost_integration

package runtime

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/world/simdisk"
	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/linearizable"
)

// word differs for each number in more than digits, so that no timeline folds it.
func word(n int) string { return string([]rune{'g' + rune(n/20), 'g' + rune(n%20)}) }

func httpGet(url string) (string, error) {
	response, err := http.Get(url)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	return string(text), err
}

// forgetfulStore has a store that forgets its value in a crash. It logs much as it starts and
// stops, and a monitor polls it.
func forgetfulStore(w *simtest.World) {
	w.Go("store", func(ctx context.Context, _ *simtest.Process) error {
		for i := range 150 {
			fmt.Println("starting", word(i))
		}
		value, mux := "", http.NewServeMux()
		mux.HandleFunc("/set", func(_ http.ResponseWriter, r *http.Request) { value = r.FormValue("v") })
		mux.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, value) })
		go func() { _ = http.ListenAndServe(":8080", mux) }()
		<-ctx.Done()
		for i := range 150 {
			fmt.Println("stopping", word(i))
		}
		return nil
	})
	w.Go("monitor", func(ctx context.Context, _ *simtest.Process) error {
		for i := 0; ctx.Err() == nil; i++ {
			_, _ = httpGet("http://store:8080/health/" + word(i*i%7))
			time.Sleep(300 * time.Millisecond)
		}
		return nil
	})
	registers, done := linearizable.NewRegisters[string](w, "the store is linearizable"), false
	w.Go("client", func(_ context.Context, p *simtest.Process) error {
		for i := range 30 {
			time.Sleep(3 * time.Second)
			_, _ = registers.Read(p, "k", func() (string, error) { return httpGet("http://store:8080/") })
			_ = registers.Write(p, "k", fmt.Sprint(i), func() error {
				_, err := httpGet(fmt.Sprint("http://store:8080/set?v=", i))
				return err
			})
		}
		done = true
		return nil
	})
	w.Until(func() bool { return done })
}

func describePlan(t *testing.T, plan string, build func(*simtest.World)) string {
	t.Helper()
	twins.NeedRuntime(t)
	report, err := simtest.Explore(simtest.Options{Plan: plan}, build)
	if err != nil || len(report.Failures) == 0 {
		t.Fatal(report, err)
	}
	return simtest.Describe(&report.Failures[0])
}

func TestATimelineShowsTheFaultAndTheViolatingOperations(t *testing.T) {
	text := describePlan(t, "fault crash process=store point=time.46s span=1s", forgetfulStore)
	_, timeline, _ := strings.Cut(text, "`}")
	rest := timeline
	for _, want := range []string{
		`■ write(k, "9") → ok`, `■ write(k, "14") → ok`, "FAULT: crash", "restarts (incarnation 2)", "▶ calls read(k)", `■ read(k) → ""`,
	} {
		var found bool
		if _, rest, found = strings.Cut(rest, want); !found {
			t.Fatalf("%q is missing or out of order in %s", want, text)
		}
	}
	if strings.Count(timeline, "\n") > 125 || strings.Contains(timeline, "stopping") || strings.Count(timeline, "/health") > 12 {
		t.Errorf("too much noise in %s", text)
	}
}

func TestATimelineShowsAFaultAmongManyCalls(t *testing.T) {
	if !simdisk.Supported {
		t.Skip("files are not simulated here")
	}
	text := describePlan(t, "fault io-error process=db point=file.open occurrence=100", func(w *simtest.World) {
		var failed error
		w.Finally("every file is written", func() error { return failed })
		w.Go("db", func(context.Context, *simtest.Process) error {
			for i := range 200 {
				failed = errors.Join(failed, os.WriteFile(filepath.Join(w.Disk("db").Path(""), word(i)), nil, 0o600))
			}
			return nil
		})
	})
	contains(t, text, "FAULT: io-error", word(99)+" → input/output error")
}

func TestATimelineShowsWhatAProcessLoggedLast(t *testing.T) {
	twins.NeedRuntime(t)
	report, err := simtest.Explore(simtest.Options{}, func(w *simtest.World) {
		wrong := w.Never("it gives up")
		w.Go("worker", func(_ context.Context, p *simtest.Process) error {
			logger := log.New(os.Stderr, "", 0)
			for attempt := range 10_050 { // more than a run keeps
				logger.Println("attempt", attempt, "has failed")
			}
			t.Log("no attempt is left")
			wrong.Saw(p, "no way on")
			return nil
		})
	})
	if err != nil || len(report.Failures) == 0 {
		t.Fatal(report, err)
	}
	contains(t, simtest.Describe(&report.Failures[0]), "│ attempt 10049 has failed", "(more like this are left out)", ": no attempt is left")
}
