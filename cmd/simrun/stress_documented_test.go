//go:build fencepost_integration

package main

import (
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/testutil/documented"
)

// isOfFlakyExample reports whether a block shows the output of stress for examples/flaky.
func isOfFlakyExample(b documented.Block) bool {
	return b.Language == "text" && strings.Contains(b.Text, "example.com/flaky")
}

// sample is a command of the manual, with the output that the manual shows for it.
type sample struct {
	flags  []string
	output documented.Block
}

func flakySamples(t *testing.T, pages ...string) []sample {
	var samples []sample
	for _, page := range pages {
		blocks := documented.Blocks(t, page)
		for i, b := range blocks {
			if !isOfFlakyExample(b) {
				continue
			}
			_, line, found := strings.Cut(blocks[i-1].Text, "simrun stress ")
			if !found {
				t.Fatalf("%s has no command before:\n%s", page, b.Text)
			}
			samples = append(samples, sample{flags: shellWords(strings.TrimSpace(line)), output: b})
		}
	}
	return samples
}

func TestTheManualShowsWhatStressPrintsForTheFlakyExample(t *testing.T) {
	samples := flakySamples(t, "../../docs/guide/flaky-tests.md", "../../docs/guide/ci.md")
	if len(samples) == 0 {
		t.Fatal("the manual has no sample")
	}
	inFlakyExample(t)
	for _, s := range samples {
		git(t, "checkout -q .")
		switch {
		case strings.HasPrefix(s.output.Text, "gone: "): // the reader has fixed the bug
			editFile(t, "pool.go", faultyOrder, rightOrder)
		case strings.HasPrefix(s.output.Text, "unchanged: "): // the reader has changed something else
			editFile(t, "pool.go", "Load()\n}\n", "Load()\n}\n// A comment.\n")
		}
		_, out, _ := simrun(append([]string{"stress", "--no-race", "--budget=4s"}, s.flags...)...)
		s.output.ExpectIn(t, out)
	}
}
