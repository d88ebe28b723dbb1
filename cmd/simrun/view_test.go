package main

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// saved saves a run of the scenario in the folder.
func saved(t *testing.T, folder, scenario string) (path string) {
	t.Helper()
	path = filepath.Join(folder, scenario+".txt")
	if exit, _, stderr := simrun("--scenario", scenario, "--save", path); exit != exitHolds {
		t.Fatal(stderr)
	}
	return path
}

func TestViewServesThePageOfASavedRun(t *testing.T) {
	path := saved(t, t.TempDir(), "no-faults")
	ctx, stop := context.WithCancel(context.Background())
	stdout, out := io.Pipe()
	done := make(chan error)
	go func() {
		done <- errors.Join(execute(ctx, []string{"view", path, "--no-browser"}, out, io.Discard), out.Close())
	}()
	line, err := bufio.NewReader(stdout).ReadString('\n')
	address := regexp.MustCompile(`http://127\.0\.0\.1:\d+/`).FindString(line)
	if err != nil || address == "" {
		t.Fatalf("got %q, %v", line, err)
	}
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := client.Get(address)
	if err != nil {
		t.Fatal(err)
	}
	page, err := io.ReadAll(response.Body)
	if closeErr := response.Body.Close(); err != nil || closeErr != nil || !strings.Contains(string(page), "Nothing goes wrong.") {
		t.Errorf("%.200s, %v, %v", page, err, closeErr)
	}
	stop()
	if err := <-done; err != nil {
		t.Error(err)
	}
}

func TestReportWritesAPageForEachSavedRun(t *testing.T) {
	folder := t.TempDir()
	saved(t, folder, "no-faults")
	saved(t, folder, "crash-during-handler")
	if err := os.WriteFile(filepath.Join(folder, "changed.txt"), []byte("fencepost-replay 3\nscenario no-faults\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	exit, out, stderr := simrun("report", folder)
	if exit != exitViolated || stderr != "" || !strings.Contains(out, "skipped   changed") ||
		!strings.Contains(out, "holds     no-faults") {
		t.Errorf("exit %d, %s\n%s", exit, stderr, out)
	}
	overview, err := os.ReadFile(filepath.Join(folder, "index.html"))
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		`href="no-faults.html"`, `href="crash-during-handler.html"`,
		`href="crash-after-handler.start-at-least-once.html"`,
	} {
		if !strings.Contains(string(overview), want) {
			t.Errorf("%s is missing", want)
		}
	}
}

func TestReportTakesASingleRun(t *testing.T) {
	folder := t.TempDir()
	exit, _, stderr := simrun("report", saved(t, folder, "no-faults"))
	_, err := os.Stat(filepath.Join(folder, "fencepost-report", "no-faults.html"))
	if exit != exitHolds || err != nil {
		t.Errorf("exit %d, %s, %v", exit, stderr, err)
	}
}

func TestViewAndReportRejectInvalidInput(t *testing.T) {
	empty := t.TempDir()
	for _, c := range []struct {
		args []string
		want string
	}{
		{[]string{"view"}, "view takes one file or folder"},
		{[]string{"view", empty}, "has no index.html"},
		{[]string{"view", "main.go"}, "line 1"},
		{[]string{"report"}, "report takes folders"},
		{[]string{"report", empty}, "no run is saved in"},
		{[]string{"report", "nowhere"}, "nowhere"},
	} {
		if exit, _, stderr := simrun(c.args...); exit != exitUsage || !strings.Contains(stderr, c.want) {
			t.Errorf("%q: exit %d, %s", c.args, exit, stderr)
		}
	}
}
