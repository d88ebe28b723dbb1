//go:build fencepost_integration

package main

// Whole tables of generated workers, whose true verdicts are known.

import (
	"encoding/json"
	"flag"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/core/text/shell"
	"github.com/fencepost-sim/fencepost/internal/testutil/long"
)

var firstDraw = flag.Int("first-draw", 1000, "the seed of the first of the sixty drawn workers")

func buildDrawnWorker(t *testing.T) string {
	t.Helper()
	program := filepath.Join(t.TempDir(), "drawnworker")
	if out, err := exec.Command("go", "build", "-o", program, "../../internal/testutil/drawnworker").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return program
}

// judgeDraw runs the table of a seed with its settings, and returns what is wrong with its verdict.
func judgeDraw(t *testing.T, program, draw string, flags ...string) (problem string, isFalsePass bool) {
	t.Helper()
	command := func(verb string) []string { return append([]string{program, verb}, strings.Fields(draw)...) }
	var truth struct {
		Settings, Finding string
		Flags             []string
		NeedsSetup        bool
	}
	described, err := exec.Command(program, command("describe")[1:]...).Output()
	if err != nil || json.Unmarshal(described, &truth) != nil {
		t.Fatalf("%s: %v: %s", draw, err, described)
	}
	line := []string{"table", "--worker", shell.Join(command("work")...), "--publisher", shell.Join(command("publish")...)}
	if truth.NeedsSetup {
		line = append(line, "--setup", shell.Join(command("setup")...))
	}
	exit, out, stderr := simrun(append(append(line, truth.Flags...), flags...)...)
	isRight := exit == exitHolds
	if truth.Finding != "" {
		isRight = exit == exitViolated && regexp.MustCompile(truth.Finding).MatchString(out)
	}
	if isRight {
		return "", false
	}
	return fmt.Sprintf("%s: want %q, got exit %d:\n%s%s", truth.Settings, truth.Finding, exit, out, stderr), exit == exitHolds
}

// Each draw has the trial that shows its bug. Its twin without the bug must pass that trial.
func TestDrawnWorkersAndTheirTwinsGetTheirVerdicts(t *testing.T) {
	t.Parallel()
	program := buildDrawnWorker(t)
	const plain = " store=mongodb silence=no metrics=no calls=1 "
	for i, c := range []struct{ bug, spelling, only string }{
		{"unfenced-end", "recurring=yes write=upsert", "heartbeat-stall"},
		{"key-after-failure", "error=backoff", "lose-reply"},
		{"swallows-error", "lock=in-job takeover=sweeper sweep=1m error=lease lease=5m recurring=no timer=no", "handler-error"},
		{"adds-to-total", "write=guarded-total timer=same-document", "crash after update shop/stats"},
		{"writes-behind", "metrics=flushed write=upsert end=mark lock=in-job", "crash after update shop/jobs"},
		{"always-fails", "limit=yes count=in-claim", "crash-before-handler"},
	} {
		t.Run(c.bug, func(t *testing.T) {
			t.Parallel()
			for _, bug := range []string{c.bug, "none"} {
				if problem, _ := judgeDraw(t, program, fmt.Sprint(i, plain, c.spelling, " bug=", bug), "--only", c.only); problem != "" {
					t.Error(problem)
				}
			}
		})
	}
}

func TestSixtyDrawnWorkersGiveNoFalsePass(t *testing.T) {
	long.Only(t)
	const draws, maxWrong = 60, 3
	program := buildDrawnWorker(t)
	var wrong atomic.Int64
	for seed := *firstDraw; seed < *firstDraw+draws; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			problem, isFalsePass := judgeDraw(t, program, fmt.Sprint(seed))
			switch {
			case problem == "":
			case isFalsePass || wrong.Add(1) > maxWrong:
				t.Error(problem)
			default:
				t.Log(problem)
			}
		})
	}
}
