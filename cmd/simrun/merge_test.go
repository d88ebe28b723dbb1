//go:build fencepost_integration

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/campaign"
	"github.com/fencepost-sim/fencepost/internal/core/text/textfile"
	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
)

func TestMergedRandomShardsMatchASingleSearch(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, search := range [][]string{
		{"--runs", "20", "--seed", "3"},
		{"--runs", "13", "--strategy", "pct", "--depth=2", "--json"},
		{"--runs", "12", "--mutant", "failure-as-success"},
	} {
		wantExit, want, stderr := simrun(append([]string{"explore"}, search...)...)
		if stderr != "" {
			t.Fatal(stderr)
		}
		merge := []string{"merge"}
		for number := range 3 {
			_, out, stderr := simrun(append([]string{"explore", "--shard", fmt.Sprint(number, "/3")}, search...)...)
			if stderr != "" {
				t.Fatal(stderr)
			}
			path := fmt.Sprint(number, ".json")
			if err := os.WriteFile(path, []byte(out), 0o600); err != nil {
				t.Fatal(err)
			}
			merge = append([]string{"merge", path}, merge[1:]...) // in any order
		}
		exit, got, stderr := simrun(merge...)
		if exit != wantExit || got != want || stderr != "" {
			t.Errorf("%q: exit %d, want %d; %s\n%s\nwant\n%s", search, exit, wantExit, stderr, got, want)
		}
	}
	if found, err := filepath.Glob("found/*"); err != nil || len(found) == 0 {
		t.Errorf("the planted bug was not found: %v", err)
	}
	for args, want := range map[string]string{
		"merge":               "merge takes the files",
		"merge 0.json 1.json": "shard 2/3 is missing",
		"merge 0.json 0.json": "are the same shard",
		"merge nothing.json":  "nothing.json",
		"explore --shard 3/3": "with I from 0 to N-1",
		"explore --shard 0/2 --strategy coverage": "which learns from every run",
		"explore --shard 0/2 --budget 3s":         "use --runs",
		"explore --shard 0/2 --report out":        "are for simrun merge",
	} {
		if exit, _, stderr := simrun(strings.Fields(args)...); exit != exitUsage || !strings.Contains(stderr, want) {
			t.Errorf("%s: exit %d, %s; want %q", args, exit, stderr, want)
		}
	}
}

// As in: simrun merge <(gunzip -c 0.gz) <(gunzip -c 1.gz)
func TestMergeReadsShardsFromPipes(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("it names pipes as Linux does")
	}
	t.Chdir(t.TempDir())
	for _, search := range []string{"explore --runs 2", "explore --runs 12 --mutant failure-as-success"} {
		wantExit, want, _ := simrun(strings.Fields(search)...)
		merge := []string{"merge"}
		for number := range 2 {
			_, out, _ := simrun(strings.Fields(fmt.Sprint(search, " --shard ", number, "/2"))...)
			merge = append(merge, pipeWith(t, out))
		}
		if exit, got, stderr := simrun(merge...); exit != wantExit || got != want {
			t.Errorf("%s: exit %d, want %d; %s\n%s\nwant\n%s", search, exit, wantExit, stderr, got, want)
		}
	}
}

// pipeWith returns the path of a pipe that delivers the text once.
func pipeWith(t *testing.T, text string) string {
	reader, writer, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { reader.Close() })
	go func() {
		defer writer.Close()
		fmt.Fprint(writer, text)
	}()
	return fmt.Sprint("/dev/fd/", reader.Fd())
}

// The search for crashes makes thousands of runs, so it gets a single small base here. "places"
// would still take seconds, so package explore tests merging its shards.
func TestMergedEnumeratingShardsMatchASingleSearch(t *testing.T) {
	t.Chdir(t.TempDir())
	const strategy = "exhaustive"
	args := []string{"--strategy", strategy, "--depth", "1", "--mutant", "acknowledge-in-flight"}
	search := func(change func(*campaign.Search)) string {
		x, err := parseExplore(args)
		if err != nil {
			t.Fatal(err)
		}
		load := x.Mutant.Workload
		load.Replicas = 1
		x.Bases, x.Limits.Failures = []explore.Base{{Name: "small", Workload: load}}, 0
		change(x)
		var out, stderr strings.Builder
		if x.Shard.Of > 0 {
			_, err = x.RunShard(t.Context(), args, &out, &stderr)
		} else {
			_, err = x.Run(t.Context(), &out, &stderr)
		}
		if err != nil || stderr.Len() > 0 {
			t.Fatal(strategy, err, stderr.String())
		}
		return out.String()
	}
	want := search(func(*campaign.Search) {})
	if !strings.Contains(want, "FAIL") {
		t.Errorf("%s has not found the planted bug:\n%s", strategy, want)
	}
	var files []textfile.File
	for number := range 2 {
		out := search(func(x *campaign.Search) { x.Shard = explore.Shard{Number: number, Of: 2} })
		files = append(files, textfile.File{Path: fmt.Sprint(strategy, number), Text: out})
	}
	shards, err := campaign.ParseShards(files)
	if err != nil {
		t.Fatal(err)
	}
	if got := search(func(x *campaign.Search) { x.Merge(shards) }); got != want {
		t.Errorf("%s: merged:\n%s\nwant\n%s", strategy, got, want)
	}
}
