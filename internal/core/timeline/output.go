package timeline

import (
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/text/clip"
)

// Line is a line of a timeline: the text of an event, or something that a process printed.
type Line struct {
	Event   int // an index of the journal; for a printed line, that of the event before it
	Printed bool
	Note    bool // the harness has printed it
	Process int
	Time    time.Duration
	Text    string
	Omitted int // how many lines an excerpt leaves out before this one
}

// maxAlike is how many printed lines in a row are shown that differ only in numbers and IDs.
const maxAlike = 3

// linesOf merges the texts of the events with what processes printed. Of alike printed lines it
// keeps the first few and the last, between any two of the events that divides selects.
func linesOf(j *journal.Journal, texts []string, divides func(event int) bool) (lines []Line) {
	output, alike := j.Output, map[string][]int{}
	thin := func() {
		for _, same := range alike {
			if len(same) > maxAlike+1 {
				lines[same[maxAlike-1]].Text += "  (more like this are left out)"
				for _, i := range same[maxAlike : len(same)-1] {
					lines[i].Text = ""
				}
			}
		}
		clear(alike)
	}
	for i := range j.Events {
		for ; len(output) > 0 && output[0].Before <= i; output = output[1:] {
			if o := output[0]; o.Note {
				lines = append(lines, Line{Event: max(0, i-1), Printed: true, Note: true, Process: o.Process, Time: o.Time, Text: Printable(o.Text)})
				continue
			}
			for text := range strings.Lines(output[0].Text) {
				key := fmt.Sprint(output[0].Process, pattern(text))
				alike[key] = append(alike[key], len(lines))
				lines = append(lines, Line{
					Event: max(0, i-1), Printed: true, Process: output[0].Process, Time: output[0].Time, Text: "│ " + Printable(text),
				})
			}
		}
		if divides(i) {
			thin()
		}
		lines = append(lines, Line{Event: i, Process: j.Events[i].Process, Time: j.Events[i].Time, Text: texts[i]})
	}
	thin()
	return slices.DeleteFunc(lines, func(line Line) bool { return line.Text == "" })
}

// Write writes a whole timeline: the texts of the events, and between them what processes printed.
func Write(out io.Writer, j *journal.Journal, texts []string) error {
	return WriteLines(out, j, linesOf(j, texts, func(i int) bool { return isFault(&j.Events[i]) }))
}

// In a timeline with more than maxGapLines gaps, as of a cluster, only a long gap gets a line.
const maxGapLines, longGap = 15, 100

// WriteLines writes the lines of a timeline, and marks where some are left out.
func WriteLines(out io.Writer, j *journal.Journal, lines []Line) error {
	gaps := 0
	for _, line := range lines {
		gaps += min(1, line.Omitted)
	}
	for _, line := range lines {
		if gaps > maxGapLines && 0 < line.Omitted && line.Omitted < longGap {
			line.Text += fmt.Sprintf("  [after %d more]", line.Omitted)
		} else if line.Omitted > 0 {
			if _, err := fmt.Fprintf(out, "%33s… %d more …\n", "", line.Omitted); err != nil {
				return err
			}
		}
		event := j.Events[line.Event]
		event.Time, event.Process = line.Time, line.Process
		one := journal.Journal{Processes: j.Processes, Events: []journal.Event{event}}
		if err := one.Tell(out, func(*journal.Event) string { return line.Text }); err != nil {
			return err
		}
	}
	return nil
}

// Printable shortens a line that a program printed, and keeps it from controlling the terminal.
func Printable(line string) string {
	line = colors.ReplaceAllString(strings.TrimSpace(line), "")
	return clip.To(withoutControls(withoutSecrets(line)), 240)
}

// withoutControls keeps a text on its line.
func withoutControls(text string) string {
	return strings.Map(func(r rune) rune {
		if !unicode.IsGraphic(r) {
			return ' '
		}
		return r
	}, text)
}

var colors = regexp.MustCompile("\x1b\\[[0-9;]*m")
