package timeline

import (
	"slices"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/core/journal"
)

func folded(texts ...string) string {
	j, events := &journal.Journal{Events: make([]journal.Event, len(texts))}, make([]int, len(texts))
	for i := range events {
		if events[i] = i; strings.Contains(texts[i], "FAULT") {
			j.Events[i].Kind = journal.FaultStruck
		}
	}
	fold(j, texts, events)
	return strings.Join(slices.DeleteFunc(texts, func(text string) bool { return text == "" }), " | ")
}

func TestFoldingHidesNoDifferentResult(t *testing.T) {
	const ok, failed, fault = "GET / → status 200", "GET / → status 503", "✗ FAULT: stall"
	for _, c := range []struct {
		texts []string
		want  string
	}{
		{slices.Repeat([]string{ok}, 6), ok + " | … repeated 4 times, until 0.000 s | " + ok},
		{[]string{ok, ok, failed, ok, ok}, ""},
		{[]string{"x → UPDATE 0", "x → UPDATE 0", "x → UPDATE 1", "x → UPDATE 0", "x → UPDATE 0"}, ""},
		{slices.Repeat([]string{ok, fault}, 5), ""},
		{
			[]string{"▶ saw 1", "▶ saw 2", "▶ saw 7", "▶ saw 4", "▶ saw 5"},
			"▶ saw 1 | … repeated 3 times with other numbers or IDs, until 0.000 s | ▶ saw 5",
		},
		{slices.Repeat([]string{"a", "b"}, 5), "a | b | … the last 2 steps are repeated 3 times, until 0.000 s | a | b"},
	} {
		if c.want == "" {
			c.want = strings.Join(c.texts, " | ")
		}
		if got := folded(c.texts...); got != c.want {
			t.Errorf("got  %s\nwant %s", got, c.want)
		}
	}
}
