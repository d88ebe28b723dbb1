package reports

import (
	"fmt"
	"io"
	"strings"
	"unicode"
)

// mostMarkdown is how many bytes a summary may have: GitHub refuses a step's summary of more than
// 1 MiB, and one that several commands have written to is the sum of theirs.
const mostMarkdown = 400_000

// writeMarkdown writes a summary in GitHub's Markdown: first what is violated, with its story
// folded, then what holds.
func writeMarkdown(out io.Writer, results []Result) error {
	var b strings.Builder
	counts := map[Status]int{} // looked up only
	for i := range results {
		counts[results[i].Status()]++
	}
	fmt.Fprintf(&b, "## Fencepost: %s\n\n", inTotal(counts))
	b.WriteString("| | what | runs | |\n|---|---|---:|---|\n")
	for _, status := range []Status{Violated, Skipped, Holds} {
		for i := range results {
			if r := &results[i]; r.Status() == status {
				writeRow(&b, r)
			}
		}
	}
	left := 0
	for i := range results {
		for _, story := range storiesOf(&results[i]) {
			if b.Len()+len(story) > mostMarkdown {
				left++
				continue
			}
			b.WriteString(story)
		}
	}
	if left > 0 {
		fmt.Fprintf(&b, "\n%d more timelines are in `results.json`: GitHub limits a summary's size.\n", left)
	}
	_, err := io.WriteString(out, b.String())
	return err
}

func inTotal(counts map[Status]int) string {
	total := counts[Violated] + counts[Skipped] + counts[Holds]
	text := fmt.Sprintf("%d of %d hold", counts[Holds], total)
	if counts[Violated] > 0 {
		text = fmt.Sprintf("❌ %d of %d violated", counts[Violated], total)
	}
	if counts[Skipped] > 0 {
		text += fmt.Sprintf(", %d skipped", counts[Skipped])
	}
	return text
}

var marks = map[Status]string{Holds: "✅", Violated: "❌", Skipped: "⚪"}

func writeRow(b *strings.Builder, r *Result) {
	said := inCell(r.Skipped + r.Note)
	if said != "" {
		said += "<br>"
	}
	for i := range r.Checks {
		if violations := r.Checks[i].Violations; len(violations) > 0 {
			said += fmt.Sprintf("**%s** %s<br>", inCell(r.Checks[i].Title()), inCell(shorten(violations[0].What)))
		}
	}
	runs := "" // go test does not report its runs
	if r.Runs > 0 {
		runs = fmt.Sprint(r.Runs)
	}
	if r.Failed > 0 && r.Runs > 1 {
		runs = fmt.Sprintf("%d, %d failed", r.Runs, r.Failed)
	}
	fmt.Fprintf(b, "| %s | %s | %s | %s |\n", marks[r.Status()], inCell(strings.TrimSpace(r.Kind+" "+r.Name)), runs, strings.TrimSuffix(said, "<br>"))
}

// inCell escapes text with character references, which work in both Markdown and HTML.
func inCell(text string) string {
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

// storiesOf has one for each run of the result that violated something, folded.
func storiesOf(r *Result) (stories []string) {
	known := ""
	for i := range r.Checks {
		for j := range r.Checks[i].Violations {
			violation := &r.Checks[i].Violations[j]
			if violation.Story != "" && violation.Story == known {
				continue // of the same run
			}
			known = violation.Story
			title := inCell(r.Checks[i].Title() + ": " + shorten(violation.What))
			details := violation.details()
			fence := fenceFor(details)
			stories = append(stories, fmt.Sprintf("\n<details><summary>%s</summary>\n\n%stext\n%s%s\n\n</details>\n", title, fence, details, fence))
		}
	}
	return stories
}
