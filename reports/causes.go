package reports

// The causes of failures, and the margins that simrun stress finds.

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Cause is what one or more failures have in common, such as the same switch of goroutines.
type Cause struct {
	// Rank orders the causes of all results, from 1.
	Rank int `json:"rank"`
	// Fails is false for a cause that is only a very narrow margin.
	Fails bool   `json:"fails"`
	Title string `json:"title"`
	// Verdict says whose fault it is, as far as Evidence shows.
	Verdict  string `json:"verdict"`
	Evidence string `json:"evidence,omitempty"`
	// Failures has a line for each test that shows the cause.
	Failures []string `json:"failures"`
	// Story is the message, the switches and the timeline of one failure, as multi-line text. It is
	// empty if each violation has its own.
	Story string `json:"story"`
	// Confirmation says what the stock runtime has shown.
	Confirmation string `json:"confirmation,omitempty"`
	// Patch adds the sleeps with which the stock runtime fails, and Steps are the commands for
	// that.
	Patch string   `json:"patch,omitempty"`
	Steps []string `json:"steps,omitempty"`
	// Reproduce is the command line that replays the simulated run.
	Reproduce string `json:"reproduce,omitempty"`
	// Page is the file of that run's page, if there is one beside the results.
	Page string `json:"page,omitempty"`
}

// Margin is a line of a test that fails only on a slow machine, or at a certain time.
type Margin struct {
	// Pause is the shortest pause of one goroutine that causes the failure.
	Pause time.Duration `json:"pause"`
	// Condition says what the failure needs, in a few words.
	Condition string `json:"condition"`
	What      string `json:"what"`
	Story     string `json:"story,omitempty"`
	Reproduce string `json:"reproduce,omitempty"`
}

// causesOf returns the causes of all results, by rank.
func causesOf(results []Result) []Cause {
	var all []Cause
	for i := range results {
		all = append(all, results[i].Causes...)
	}
	slices.SortStableFunc(all, func(a, b Cause) int { return cmp.Compare(a.Rank, b.Rank) })
	return all
}

// toldCauses returns those that have a story, which a format shows in place of their violations.
func toldCauses(results []Result) []Cause {
	return slices.DeleteFunc(causesOf(results), func(c Cause) bool { return c.Story == "" })
}

func (v *Violation) isToldByCause() bool { return v.Cause > 0 && v.causeTitle == "" }

// marginRow is a margin with the name of its result.
type marginRow struct {
	Name string
	Margin
}

// marginsOf returns the margins of all results, the smallest first.
func marginsOf(results []Result) []marginRow {
	var rows []marginRow
	for i := range results {
		for _, margin := range results[i].Margins {
			rows = append(rows, marginRow{Name: results[i].Name, Margin: margin})
		}
	}
	slices.SortStableFunc(rows, func(a, b marginRow) int { return cmp.Compare(a.Pause, b.Pause) })
	return rows
}

// markdown returns the cause as a heading with collapsed details.
func (c *Cause) markdown() string {
	var b strings.Builder
	block := func(language, text string) {
		fence := fenceFor(text)
		fmt.Fprintf(&b, "%s%s\n%s\n%s\n\n", fence, language, strings.TrimRight(text, "\n"), fence)
	}
	fmt.Fprintf(&b, "<details><summary>%d. %s</summary>\n\n", c.Rank, escapeCell(c.Verdict+": "+c.Title))
	for _, failure := range c.Failures {
		fmt.Fprintf(&b, "- %s\n", escapeCell(failure))
	}
	b.WriteString("\n")
	block("text", c.Story+"\nreproduce "+c.Reproduce)
	if c.Confirmation != "" {
		b.WriteString("Real runs: " + escapeCell(c.Confirmation) + "\n\n")
	}
	if c.Patch != "" {
		block("diff", c.Patch)
	}
	if len(c.Steps) > 0 {
		block("sh", strings.Join(c.Steps, "\n"))
	}
	b.WriteString("</details>\n\n")
	return b.String()
}
