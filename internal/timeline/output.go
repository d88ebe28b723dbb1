package timeline

import (
	"fmt"
	"io"
	"regexp"
	"strings"
	"unicode"

	"github.com/fencepost-sim/fencepost/internal/text/redact"
	"github.com/fencepost-sim/fencepost/sim/journal"
)

// maxAlike is how many of a process's lines are shown that differ only in numbers and IDs.
const maxAlike = 3

// Write writes a timeline with the texts of the events, and between them what programs printed.
func Write(out io.Writer, j *journal.Journal, texts []string) error {
	var merged journal.Journal
	var lines []string
	add := func(event journal.Event, text string) {
		merged.Events, lines = append(merged.Events, event), append(lines, text)
	}
	output, seen := j.Output, map[string]int{}
	for i, event := range j.Events {
		for ; len(output) > 0 && output[0].Before <= i; output = output[1:] {
			at := journal.Event{Time: output[0].Time, Step: j.Events[max(0, i-1)].Step, Process: output[0].Process}
			for line := range strings.Lines(output[0].Text) {
				key := fmt.Sprint(at.Process, pattern(line))
				if seen[key]++; seen[key] < maxAlike {
					add(at, "│ "+Printable(line))
				} else if seen[key] == maxAlike {
					add(at, "│ "+Printable(line)+"  (more like this are left out)")
				}
			}
		}
		add(event, texts[i])
	}
	merged.Processes = j.Processes
	return merged.Tell(out, InOrder(lines))
}

// Printable shortens a line that a program printed, and keeps it from controlling the terminal.
func Printable(line string) string {
	line = colors.ReplaceAllString(strings.TrimSpace(line), "")
	return shorten(strings.Map(func(r rune) rune {
		if !unicode.IsGraphic(r) {
			return ' '
		}
		return r
	}, redact.Text(line)), 240)
}

var colors = regexp.MustCompile("\x1b\\[[0-9;]*m")
