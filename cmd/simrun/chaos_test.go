//go:build fencepost_integration

package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/internal/testutil/long"
	"github.com/fencepost-sim/fencepost/mongotest"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// In these tests the workers and the model are processes of this test binary.

func TestRealProcessesRecoverFromEveryCrashWindow(t *testing.T) {
	t.Parallel()
	rows := 0
	var runs sync.WaitGroup
	defer runs.Wait()
	for _, s := range scenarios.All {
		if s.Row == nil {
			continue
		}
		if rows++; rows > 1 && !long.Asked() {
			continue
		}
		runs.Go(func() {
			exit, out, stderr := simrun("chaos", "--scenario", s.Name)
			if exit != exitHolds || !strings.Contains(out, "✗ DIES (SIGKILL)") || !strings.Contains(out, "IT HOLDS") {
				t.Errorf("%s: exit %d, %s\n%s", s.Name, exit, stderr, out)
			}
		})
	}
	if rows != 5 {
		t.Errorf("%d rows, want 5", rows)
	}
}

func TestScenariosThatRealProcessesPlayOtherwiseHoldToo(t *testing.T) {
	t.Parallel()
	const variant = "at-most-once,unordered,1" // which reads no event between its claim and its handler
	expectChaos(t, exitHolds, "handler starts: 0", "--scenario", "crash-before-handler", "--variant", variant)
	expectChaos(t, exitHolds, "its success was fenced out", "--scenario", "heartbeat-stall", "--variant", variant)
}

func TestRandomFaultsInRealProcessesKillAMutant(t *testing.T) {
	t.Parallel()
	if long.Asked() {
		exit, out, stderr := simrun("chaos", "--duration", "1s", "--workers", "3")
		if exit != exitHolds || !strings.Contains(out, "IT HOLDS") {
			t.Errorf("exit %d, %s\n%s", exit, stderr, out)
		}
	}
	folder := t.TempDir()
	exit, out, stderr := simrun("chaos", "--duration", "1s", "--workers", "2", "--mutant", "failure-as-success",
		"--save", folder, "--report", folder)
	if exit != exitViolated || !strings.Contains(out, "IT DOES NOT HOLD") || !strings.Contains(out, "FAIL  I14 accurate history") {
		t.Errorf("with a planted bug: exit %d, %s\n%s", exit, stderr, out)
	}
	for file, want := range map[string]string{"chaos-seed-1-round-1-????????.txt": "I14 accurate history, at step", "junit.xml": "<failure"} {
		if text, err := readSingleMatch(filepath.Join(folder, file)); err != nil || !strings.Contains(text, want) {
			t.Errorf("%s lacks %q: %v", file, want, err)
		}
	}
}

// readSingleMatch reads the one file that matches the pattern.
func readSingleMatch(pattern string) (string, error) {
	files, err := filepath.Glob(pattern)
	if err != nil || len(files) != 1 {
		return "", fmt.Errorf("%d files match %s, %w", len(files), pattern, err)
	}
	text, err := os.ReadFile(files[0])
	return string(text), err
}

func TestChaosTestsAnUnmodifiedService(t *testing.T) {
	t.Parallel()
	billing := filepath.Join(t.TempDir(), "billing")
	build := exec.CommandContext(t.Context(), "go", "build", "-ldflags=-w", "-o", billing, "../../examples/billing")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	work := billing + " --lock-timeout 1s"
	service := []string{"chaos", "--publish", `order.created={"number": 1}`, "--worker"}
	var runs sync.WaitGroup
	defer runs.Wait()
	runs.Go(func() {
		late := "sleep 1; " + work // starts only after --duration has passed
		exit, out, stderr := simrun(append(service, late, "--database", "shop", "--duration", "1s", "--workers", "2")...)
		if exit != exitHolds || !strings.Contains(out, "IT HOLDS") || strings.Contains(out, " 0 faults") {
			t.Errorf("exit %d, %s\n%s", exit, stderr, out)
		}
	})
	runs.Go(func() {
		exit, out, stderr := simrun(append(service, work, "--database", "shop", "--scenario", "crash-after-side-effect")...)
		if exit != exitHolds || !strings.Contains(out, "crash, before attempt.succeed") ||
			!strings.Contains(out, "E1, attempt 1: worker_lost") {
			t.Errorf("exit %d, %s\n%s", exit, stderr, out)
		}
	})
	if exit, _, stderr := simrun(append(service, work)...); exit != exitUsage || !strings.Contains(stderr, `works on the database "shop"`) {
		t.Errorf("without the name of its database: exit %d, %s", exit, stderr)
	}
}

func TestAClosedTerminalEndsTheRun(t *testing.T) {
	ctx, stop := untilStopped(t.Context())
	defer stop()
	if signal.Ignored(syscall.SIGHUP) {
		return // under nohup, a run must survive its terminal
	}
	self, err := os.FindProcess(os.Getpid())
	if err != nil || self.Signal(syscall.SIGHUP) != nil {
		t.Fatal("no signal can be sent", err)
	}
	<-ctx.Done()
}

func TestChaosSetupFailuresEndTheRun(t *testing.T) {
	if exit, _, stderr := simrun("work"); exit != exitUsage || !strings.Contains(stderr, "this command is for simrun chaos") {
		t.Errorf("exit %d, %s", exit, stderr)
	}
	exit, _, stderr := simrun("chaos", "--duration", "1s", "--worker", "echo no licence >&2; exit 3", "--load", "sleep 9")
	if exit != exitUsage ||
		!strings.Contains(stderr, "worker-") || !strings.Contains(stderr, "exit status 3") || !strings.Contains(stderr, "no licence") {
		t.Errorf("exit %d, %s", exit, stderr)
	}
	uri := mongotest.Start(t)
	client, err := mongo.Connect(options.Client().ApplyURI(uri))
	if err != nil {
		t.Fatal(err)
	}
	_, err = client.Database("shop").Collection("fencepost.events").InsertOne(t.Context(), bson.D{})
	if err := errors.Join(err, client.Disconnect(t.Context())); err != nil {
		t.Fatal(err)
	}
	exit, _, stderr = simrun("chaos", "--mongodb", uri, "--database", "shop", "--worker", "exit 3", "--load", "sleep 9")
	if exit != exitUsage || !strings.Contains(stderr, "so drop it first") {
		t.Errorf("with data from an earlier run: exit %d, %s", exit, stderr)
	}
	exit, _, stderr = simrun("chaos", "--duration", "1s",
		"--mongodb", "mongodb://me:secret@127.0.0.1:1/?serverSelectionTimeoutMS=100")
	if exit != exitUsage || !strings.Contains(stderr, "127.0.0.1:1") || strings.Contains(stderr, "secret") {
		t.Errorf("exit %d, %s", exit, stderr)
	}
}
