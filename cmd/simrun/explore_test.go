package main

import (
	"context"
	"strings"
	"testing"
)

func TestInterruptedSearchReportsPartialResults(t *testing.T) {
	for _, row := range []struct {
		args []string
		want string
	}{
		{nil, "it was interrupted"},
		{[]string{"--mutant", "publish-stores-nothing"}, "it was interrupted"},
		{[]string{"--strategy", "exhaustive", "--mutant", "publish-stores-nothing"}, "reproduce go run ./cmd/simrun replay"},
	} {
		x, err := parseExplore(append(row.args, "--save", t.TempDir()))
		if err != nil {
			t.Fatal(err)
		}
		ctx, interrupt := context.WithCancel(t.Context())
		interrupt()
		var out, stderr strings.Builder
		holds, err := x.Run(ctx, &out, &stderr)
		if err != nil || holds || !strings.Contains(out.String(), row.want) || !strings.Contains(out.String(), " runs, ") {
			t.Errorf("%v: %v, %v\n%s", row.args, holds, err, out.String())
		}
	}
}

// reproduce runs the reproduce command that a search printed.
func reproduce(t *testing.T, printed string) {
	_, line, found := strings.Cut(printed, "\nreproduce go run ./cmd/simrun ")
	if !found {
		t.Fatal(printed)
	}
	line, _, _ = strings.Cut(line, "\n")
	exit, out, stderr := simrun(strings.Fields(line)...)
	if exit != exitViolated || stderr != "" || !strings.Contains(out, "steps are the same") || !strings.Contains(out, "FAIL") {
		t.Errorf("%s: exit %d, %s\n%s", line, exit, stderr, out)
	}
}
