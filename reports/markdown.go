package reports

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode"
)

// maxMarkdownBytes leaves room for other commands: GitHub rejects a step summary over 1 MiB, and
// several commands may append to it.
const maxMarkdownBytes = 400_000

// writeMarkdown writes a summary in GitHub's Markdown: a table with violations first, then their
// collapsed timelines.
func writeMarkdown(out io.Writer, all report) error {
	results := all.Results
	var b strings.Builder
	counts := map[Status]int{}
	absent, open := 0, 0
	for i := range results {
		if results[i].IsAbsent {
			absent++
		} else if results[i].Inconclusive && results[i].Status() == Skipped {
			open++
		} else {
			counts[results[i].Status()]++
		}
	}
	fmt.Fprintf(&b, "## Fencepost: %s\n\n", formatTotals(counts, open, absent))
	writeCauses(&b, results)
	if unchecked := Unchecked(results...); unchecked != "" {
		b.WriteString(unchecked + "\n\n")
	}
	for _, note := range all.Notes {
		fmt.Fprintf(&b, "**%s**: %s\n\n", escapeCell(note.Name), escapeCell(note.Note))
	}
	omitted := 0
	for _, cause := range toldCauses(results) {
		if text := cause.markdown(); b.Len()+len(text) <= maxMarkdownBytes/2 {
			b.WriteString(text)
		} else {
			omitted++
		}
	}
	b.WriteString("| | what | runs | |\n|---|---|---:|---|\n")
	for _, status := range []Status{Violated, Skipped, Holds} {
		for i := range results {
			if r := &results[i]; r.Look() == status {
				writeRow(&b, r)
			}
		}
	}
	for i := range results {
		for _, table := range results[i].CrashTables {
			if text := table.markdown(); b.Len()+len(text) <= maxMarkdownBytes {
				b.WriteString(text)
			}
		}
		if r := &results[i]; r.hasNoteOfTable() {
			b.WriteString("\n" + escapeCell(r.Note) + "\n")
		}
	}
	for i := range results {
		for _, story := range storiesOf(&results[i]) {
			if b.Len()+len(story) > maxMarkdownBytes {
				omitted++
				continue
			}
			b.WriteString(story)
		}
	}
	if omitted > 0 {
		fmt.Fprintf(&b, "\n%d more timelines are in `results.json`: GitHub limits a summary's size.\n", omitted)
	}
	_, err := io.WriteString(out, b.String())
	return err
}

// writeCauses begins the summary of a failure with why it has failed, and what to do.
func writeCauses(b *strings.Builder, results []Result) {
	verdict := VerdictOf(results)
	if verdict.Outcome == Failed && slices.ContainsFunc(results, func(r Result) bool { return r.Status() == Violated }) {
		fmt.Fprintf(b, "**Failed:** %s\n\n**What to do:** %s\n\n", escapeCell(verdict.Cause), escapeCell(verdict.Advice))
	}
	block := func(text string) {
		if fence := fenceFor(text); text != "" && b.Len()+len(text) <= maxMarkdownBytes/4 {
			fmt.Fprintf(b, "%stext\n%s\n%s\n\n", fence, text, fence)
		}
	}
	for _, u := range unfinishedOf(results) {
		fmt.Fprintf(b, "**%s:** %s\n\n", escapeCell(u.Title), escapeCell(u.Reason))
		fmt.Fprintf(b, "**What to do:** %s\n\n", escapeCell(u.Advice))
		block(u.Reproduce)
		block(u.Output)
	}
}

// formatTotals is the summary's heading. open counts the results that fail without a violation.
func formatTotals(counts map[Status]int, open, absent int) string {
	total := counts[Violated] + counts[Skipped] + counts[Holds] + open
	text := fmt.Sprintf("%d of %d hold", counts[Holds], total)
	switch {
	case counts[Violated] > 0 && open > 0:
		text = fmt.Sprintf("❌ %d of %d violated, %d without a verdict", counts[Violated], total, open)
	case counts[Violated] > 0:
		text = fmt.Sprintf("❌ %d of %d violated", counts[Violated], total)
	case open > 0:
		text = fmt.Sprintf("❌ failed, %d of %d without a verdict", open, total)
	}
	if counts[Skipped] > 0 {
		text += fmt.Sprintf(", %d skipped", counts[Skipped])
	}
	if absent > 0 {
		text += fmt.Sprintf(", and %d with no such window", absent)
	}
	return text
}

var marks = map[Status]string{Holds: "✅", Violated: "❌", Skipped: "⚪"}

// hasNoteOfTable holds for the first row of a worker's table, whose note is about all rows.
func (r *Result) hasNoteOfTable() bool { return r.IsRow && len(r.CrashTables) > 0 && r.Note != "" }

func writeRow(b *strings.Builder, r *Result) {
	details := r.Skipped
	if r.Inconclusive {
		details = firstLine(details) // the summary begins with the whole text
	}
	if r.Note != "" && !r.hasNoteOfTable() {
		details = strings.TrimPrefix(details+"; "+r.Note, "; ")
	}
	details = escapeCell(details)
	if details != "" {
		details += "<br>"
	}
	for i := range r.Checks {
		if violations := r.Checks[i].Violations; len(violations) > 0 {
			details += fmt.Sprintf("**%s** %s<br>", escapeCell(r.Checks[i].Label()), escapeCell(shorten(violations[0].What)))
		}
	}
	runs := "" // go test does not report its runs
	if r.Runs > 0 {
		runs = fmt.Sprint(r.Runs)
	}
	if r.Failed > 0 && r.Runs > 1 {
		runs = fmt.Sprintf("%d, %d failed", r.Runs, r.Failed)
	}
	fmt.Fprintf(b, "| %s | %s | %s | %s |\n", marks[r.Look()], escapeCell(strings.TrimSpace(r.Kind+" "+r.Name)), runs,
		strings.TrimSuffix(details, "<br>"))
}

// escapeCell escapes text with character references, which work in both Markdown and HTML.
func escapeCell(text string) string {
	var b strings.Builder
	for _, r := range text {
		switch {
		case unicode.IsControl(r):
			b.WriteByte(' ')
		case strings.ContainsRune("\\`*_[]<>&|~@#$", r):
			fmt.Fprintf(&b, "&#%d;", r)
		default:
			b.WriteRune(r)
		}
	}
	return b.String()
}

// fenceFor returns a code fence that the text cannot close.
func fenceFor(text string) string {
	fence := "```"
	for strings.Contains(text, fence) {
		fence += fence
	}
	return fence
}

// storiesOf returns a collapsed timeline for each failed run of the result.
func storiesOf(r *Result) (stories []string) {
	previous := ""
	for i := range r.Checks {
		for j := range r.Checks[i].Violations {
			violation := &r.Checks[i].Violations[j]
			if violation.isToldByCause() {
				continue // its cause has the story
			}
			if violation.Story != "" && violation.Story == previous {
				continue // of the same run
			}
			previous = violation.Story
			title := escapeCell(r.Checks[i].Label() + ": " + shorten(violation.What))
			details := violation.details()
			fence := fenceFor(details)
			stories = append(stories, fmt.Sprintf("\n<details><summary>%s</summary>\n\n%stext\n%s%s\n\n</details>\n",
				title, fence, details, fence))
		}
	}
	return stories
}
