package crashtable

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/text/clip"
)

// The short form of an application's findings: a count, a few blocks, and a line for each other.

// maxBlocks keeps the output on one screen.
const maxBlocks = 3

// failing returns the findings of an application that fail its test.
func (t *Table) failing() (all []*Finding) {
	for i := range t.Findings {
		if f := &t.Findings[i]; f.Name != "" && f.failure != nil {
			all = append(all, f)
		}
	}
	return all
}

// withoutClass returns the other findings that fail it, such as a panic.
func (t *Table) withoutClass() (all []*Finding) {
	for i := range t.Findings {
		if f := &t.Findings[i]; f.Name == "" {
			all = append(all, f)
		}
	}
	return all
}

// CountByClass returns "" unless there are several findings.
func CountByClass(t *Table) string {
	counts := map[outcome.Severity]int{}
	for _, f := range t.failing() {
		counts[f.lead.Severity]++
	}
	var parts []string
	for _, severity := range slices.Sorted(maps.Keys(counts)) {
		parts = append(parts, fmt.Sprint(counts[severity], " ", severity))
	}
	if len(t.failing()) < 2 {
		return ""
	}
	others := len(t.withoutClass())
	if others > 0 {
		parts = append(parts, fmt.Sprint(others, " without a class"))
	}
	return counted(len(t.failing())+others, "finding") + ": " + strings.Join(parts, ", ")
}

// HasBlock reports whether a finding is told in full without -v. The first one always is, and
// those without a class come next.
func HasBlock(t *Table, f *Finding) bool {
	first := t.failing()[:min(1, len(t.failing()))]
	ranked := slices.Concat(first, t.withoutClass(), t.failing()[len(first):])
	place := slices.Index(ranked, f)
	return place <= 0 || (place < maxBlocks && !f.IsMinor)
}

// InBrief tells the findings that have no block. command prints the block of the finding NAME.
func InBrief(t *Table, command string) (text string) {
	for _, f := range t.withoutClass() {
		if !HasBlock(t, f) {
			text += f.Word() + ": " + violationInOneLine(f.failure.Violation) + "\n"
		}
	}
	details := "For the details of these, add -v"
	for i, f := range t.failing() {
		if !HasBlock(t, f) {
			text += fmt.Sprintf("finding %d: %s\n", i+1, f.inOneLine())
			details = "For the details of these, add -v, or run: " + command
		}
	}
	if text != "" {
		text += details + "\n"
	}
	return text
}

func violationInOneLine(v finding.Violation) string {
	text := clip.To(clip.FirstLine(v.What), maxLine)
	if lines := v.Lines(); len(lines) > 0 {
		text += ", at " + lines[0].String()
	}
	return text
}

// inOneLine begins with a name that -simtest.finding takes.
func (f *Finding) inOneLine() string {
	text := sentenceOf(f.lead) + f.lead.Label(f.cause)
	if f.lead.Origin.Shape != outcome.Unrecorded {
		text += ": " + clip.To(f.lead.Harm, maxHeadline)
	}
	if lines := f.Crash.Lines(); len(lines) > 0 && f.lead.Origin.Shape != outcome.Resent {
		text += ", at " + lines[0].String()
	}
	if f.lead.Origin.Shape == outcome.Delayed {
		return text + ". " + adviceOnDelay
	}
	if f.lead.Collective == outcome.PlainOverlaps {
		return text + ". Harmless? " + f.linesFor(outcome.Approve)[0]
	}
	var steps []string
	for _, o := range f.others {
		if o.Step != f.lead.Origin.Step && !slices.Contains(steps, o.Step) {
			steps = append(steps, o.Step)
		}
	}
	if len(steps) > 0 {
		text += "; also in " + strings.Join(steps, ", ")
	}
	if f.lead.IsPlainRepeat() {
		text += ". Harmless? " + f.linesFor(outcome.Approve)[0]
	}
	if strings.HasSuffix(f.Headline, afterDemotion) {
		text += ";" + afterDemotion
	}
	return text
}
