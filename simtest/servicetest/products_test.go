//go:build fencepost_integration

package servicetest_test

// What real products need: sweepers that wait for long, a working directory, and names that
// resolve.

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/testutil/long"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
)

// swept has a worker that claims a job, and a sweeper that returns a claim after a while.
func swept(after time.Duration, sweeps bool, polls *atomic.Int64) opener {
	return changed(flowing{
		serve: func(ctx context.Context, db *redis.Client, _ string) (string, error) {
			if db.SetNX(ctx, "ordered", 1, 0).Err() != nil || db.Exists(ctx, "done").Val() == 1 {
				return "", db.Get(ctx, "done").Err()
			}
			return "", db.SAdd(ctx, "todo", "job").Err()
		},
		poll: func(ctx context.Context, db *redis.Client) {
			polls.Add(1)
			if at, err := db.Get(ctx, "claimed").Time(); err == nil && sweeps && time.Since(at) > after {
				db.SAdd(ctx, "todo", "job")
			}
			if db.SIsMember(ctx, "todo", "job").Val() {
				db.Eval(ctx, `redis.call('SREM', 'todo', 'job') return redis.call('SET', 'claimed', ARGV[1])`, nil, time.Now())
				db.Eval(ctx, `redis.call('SET', 'done', 1) return redis.call('DEL', 'claimed')`, nil)
			}
		},
		every: time.Second,
		flow:  posting("/order"),
	}.open, func(s *servicetest.Service) { s.Recovery = after * 5 / 4 })
}

func TestLongRecoveryCostsFewPolls(t *testing.T) {
	long.Only(t)
	pollsOf := func(after time.Duration) int64 {
		var polls atomic.Int64
		report, err := servicetest.Explore(only(faults.Crash), swept(after, true, &polls))
		if err != nil || report.Status != simtest.Passed || report.CrashTable.Cell("in worker", "crash").Runs == 0 {
			t.Fatalf("work that a sweeper rescues is not lost: %v %v", report, err)
		}
		return polls.Load() / int64(report.Runs)
	}
	if short, long := pollsOf(30*time.Second), pollsOf(10*time.Minute); long > 6*short {
		t.Errorf("%d polls a run, against %d", long, short)
	}
}

func TestSkippedPollsHideNoLoss(t *testing.T) {
	lines := linesOf(t, only(faults.Crash), swept(5*time.Minute, false, new(atomic.Int64)))
	if !slices.ContainsFunc(lines, func(line string) bool { return strings.Contains(line, "redis:done lacks") }) {
		t.Errorf("%q", lines)
	}
}

func TestProgramThatFailsAtEveryStartIsRestartedLessOften(t *testing.T) {
	starts := 0
	open := changed(mailsFirst, func(s *servicetest.Service) {
		s.Recovery = 80 * time.Second
		s.Funcs["worker"] = func(ctx context.Context, _ *simtest.Process) error {
			if starts++; mail("") != nil {
				return errors.New("the mail is down")
			}
			<-ctx.Done()
			return nil
		}
	})
	plan := "scene in-order\nlose-request process=worker point=http.mail.example count=1000"
	if _, err := servicetest.Explore(simtest.Options{Plan: plan}, open); err != nil {
		t.Fatal(err)
	}
	if starts < 2 || starts > 30 {
		t.Errorf("got %d starts, want at most 30", starts)
	}
}

func TestHostResolvesToAPublicAddress(t *testing.T) {
	open := onRedis(func(*redis.Client, *http.Request) error {
		ips, err := net.LookupIP("mail.example")
		if err != nil || !ips[0].IsGlobalUnicast() || ips[0].IsPrivate() {
			return fmt.Errorf("refused: %v %w", ips, err)
		}
		response, err := http.Post("http://"+ips[0].String()+"/send", "", nil)
		if err != nil {
			return err
		}
		return response.Body.Close()
	}, "/notify")
	report, err := servicetest.Explore(only(), open)
	if err != nil {
		t.Fatal(err)
	}
	mustContain(t, report.CrashTable.String(), "/send: 1 new call")
}

func servesItsFolder() {
	_ = http.ListenAndServe(":80", http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if _, err := os.ReadFile("servicetest/doc.go"); err != nil || os.WriteFile("written", nil, 0o600) != nil {
			w.WriteHeader(http.StatusForbidden)
		}
	}))
}

func TestProgramStartsInItsFolder(t *testing.T) {
	in := func(folder string) error {
		_, err := servicetest.Explore(only(), func(*simtest.World) servicetest.Service {
			return servicetest.Service{
				Programs: map[string]simtest.Program{"api": {Main: servesItsFolder, Dir: folder}},
				Requests: []servicetest.Request{servicetest.Post("http://api/", "")},
				Recovery: 5 * time.Second,
			}
		})
		return err
	}
	if err := in(".."); err != nil {
		t.Error(err)
	}
	if _, err := os.Stat("../written"); err == nil {
		t.Error("the program has written to the real folder")
	}
	mustContain(t, fmt.Sprint(in("")), "no request is accepted")
	mustContain(t, fmt.Sprint(in("missing")), "Program.Dir", "no such file")
}

// reloadsItsFile refuses to serve if the file seems to have changed since the start.
func reloadsItsFile() {
	started := time.Now()
	_ = http.ListenAndServe(":80", http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		for _, flags := range []int{os.O_RDONLY, os.O_RDWR} { // the second gets a copy
			file, _ := os.OpenFile("config", flags, 0)
			byPath, _ := os.Stat("config")
			if opened, err := file.Stat(); err != nil || opened.ModTime().After(started) || !opened.ModTime().Equal(byPath.ModTime()) {
				w.WriteHeader(http.StatusForbidden)
			}
		}
	}))
}

func TestFilesOfTheFolderAreOlderThanTheProgram(t *testing.T) {
	folder := t.TempDir()
	if err := os.WriteFile(folder+"/config", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	_, err := servicetest.Explore(only(), func(*simtest.World) servicetest.Service {
		return servicetest.Service{
			Programs: map[string]simtest.Program{"api": {Main: reloadsItsFile, Dir: folder}},
			Requests: []servicetest.Request{servicetest.Post("http://api/", "")},
			Recovery: 5 * time.Second,
		}
	})
	if err != nil {
		t.Error(err)
	}
}

func TestPasswordInAURLIsSentAndNotPrinted(t *testing.T) {
	guarded := onRedis(func(db *redis.Client, r *http.Request) error {
		if user, password, _ := r.BasicAuth(); user != "ada" || password != "hunter2" {
			return errors.New("unauthorized")
		}
		return db.Incr(r.Context(), "count").Err()
	}, "/count")
	text := printedWithV(t, only(faults.Crash), changed(guarded, func(s *servicetest.Service) {
		s.Requests = []servicetest.Request{servicetest.Post("http://ada:hunter2@api/count", "")}
	}))
	mustContain(t, text, "POST /count is accepted", "NOT APPROVED: redis:count")
	if strings.Contains(text, "hunter2") {
		t.Errorf("the password is printed:\n%s", text)
	}
}
