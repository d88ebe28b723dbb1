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

	"github.com/fencepost-sim/fencepost/mongotest"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// In these tests the workers and the model are processes of this test binary.

func TestRealProcessesRecoverInEveryRowOfTheCrashTable(t *testing.T) {
	t.Parallel()
	rows := 0
	var runs sync.WaitGroup
	defer runs.Wait()
	for _, s := range scenarios.All {
		if s.Row == nil {
			continue
		}
		if rows++; rows > 1 && !*allCases {
			continue
		}
		runs.Go(func() {
			exit, out, problems := simrun("chaos", "--scenario", s.Name)
			if exit != exitHolds || !strings.Contains(out, "✗ DIES (SIGKILL)") || !strings.Contains(out, "IT HOLDS") {
				t.Errorf("%s: exit %d, %s\n%s", s.Name, exit, problems, out)
			}
		})
	}
	if rows != 5 {
		t.Errorf("%d rows, want 5", rows)
	}
}

func TestDrawnFaultsStrikeRealProcessesAndAPlantedBugIsFound(t *testing.T) {
	t.Parallel()
	if *allCases {
		exit, out, problems := simrun("chaos", "--duration", "1s", "--workers", "3")
		if exit != exitHolds || !strings.Contains(out, "IT HOLDS") {
			t.Errorf("exit %d, %s\n%s", exit, problems, out)
		}
	}
	folder := t.TempDir()
	exit, out, problems := simrun("chaos", "--duration", "1s", "--workers", "2", "--mutant", "failure-as-success", "--save", folder, "--report", folder)
	if exit != exitViolated || !strings.Contains(out, "IT DOES NOT HOLD") || !strings.Contains(out, "FAIL  I14 truth") {
		t.Errorf("with a planted bug: exit %d, %s\n%s", exit, problems, out)
	}
	for file, want := range map[string]string{"chaos-seed-1-round-1-????????.txt": "I14 truth, at step", "junit.xml": "<failure"} {
		if text, err := readOnly(filepath.Join(folder, file)); err != nil || !strings.Contains(text, want) {
			t.Errorf("%s lacks %q: %v", file, want, err)
		}
	}
}

// readOnly reads the only file whose name is like that.
func readOnly(pattern string) (string, error) {
	files, err := filepath.Glob(pattern)
	if err != nil || len(files) != 1 {
		return "", fmt.Errorf("%d files are like %s, %w", len(files), pattern, err)
	}
	text, err := os.ReadFile(files[0])
	return string(text), err
}

func TestAServiceThatKnowsNothingOfChaosIsStruckAndJudged(t *testing.T) {
	t.Parallel()
	billing := filepath.Join(t.TempDir(), "billing")
	if out, err := exec.CommandContext(t.Context(), "go", "build", "-ldflags=-w", "-o", billing, "../../examples/billing").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	work := billing + " --lock-timeout 1s"
	service := []string{"chaos", "--publish", `order.created={"number": 1}`, "--worker"}
	var runs sync.WaitGroup
	defer runs.Wait()
	runs.Go(func() {
		late := "sleep 1; " + work // when the faults would be over
		exit, out, problems := simrun(append(service, late, "--database", "shop", "--duration", "1s", "--workers", "2")...)
		if exit != exitHolds || !strings.Contains(out, "IT HOLDS") || strings.Contains(out, " 0 faults") {
			t.Errorf("exit %d, %s\n%s", exit, problems, out)
		}
	})
	runs.Go(func() {
		exit, out, problems := simrun(append(service, work, "--database", "shop", "--scenario", "crash-after-side-effect")...)
		if exit != exitHolds || !strings.Contains(out, "crash, before attempt.succeed") || !strings.Contains(out, "E1, attempt 1: worker_lost") {
			t.Errorf("exit %d, %s\n%s", exit, problems, out)
		}
	})
	if exit, _, problems := simrun(append(service, work)...); exit != exitUsage || !strings.Contains(problems, `works on the database "shop"`) {
		t.Errorf("without the name of its database: exit %d, %s", exit, problems)
	}
}

func TestAClosedTerminalEndsTheRun(t *testing.T) {
	ctx, stop := untilStopped(t.Context())
	defer stop()
	if signal.Ignored(syscall.SIGHUP) {
		return // these tests outlive their terminal, and so must a run
	}
	self, err := os.FindProcess(os.Getpid())
	if err != nil || self.Signal(syscall.SIGHUP) != nil {
		t.Fatal("no signal can be sent", err)
	}
	<-ctx.Done()
}

func TestWorkersThatCannotWorkEndTheRun(t *testing.T) {
	if exit, _, problems := simrun("work"); exit != exitUsage || !strings.Contains(problems, "this command is for simrun chaos") {
		t.Errorf("exit %d, %s", exit, problems)
	}
	if exit, _, problems := simrun("chaos", "--duration", "1s", "--worker", "echo no licence >&2; exit 3", "--load", "sleep 9"); exit != exitUsage ||
		!strings.Contains(problems, "worker-") || !strings.Contains(problems, "exit status 3") || !strings.Contains(problems, "no licence") {
		t.Errorf("exit %d, %s", exit, problems)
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
	if exit, _, problems := simrun("chaos", "--mongodb", uri, "--database", "shop", "--worker", "exit 3", "--load", "sleep 9"); exit != exitUsage || !strings.Contains(problems, "so drop it first") {
		t.Errorf("with what an earlier run has left: exit %d, %s", exit, problems)
	}
	if exit, _, problems := simrun("chaos", "--duration", "1s", "--mongodb", "mongodb://me:secret@127.0.0.1:1/?serverSelectionTimeoutMS=100"); exit != exitUsage ||
		!strings.Contains(problems, "127.0.0.1:1") || strings.Contains(problems, "secret") {
		t.Errorf("exit %d, %s", exit, problems)
	}
}
