package crashtable

// What the test of an application prints in place of its table.

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/text/clip"
)

// Unchecked sums up the lines of a Subject's Reference that say what a pass does not vouch for.
type Unchecked struct {
	// Values counts the tables and fields that are not compared, and Parts the kinds of run or of
	// call that the table lacks.
	Values, Parts int
	// Uncompared names the data that no run compares, although the user has not ignored it.
	// The test then passes only in part.
	Uncompared []string
	// Caches has the pattern of the keys, for each such name that the program can do without.
	Caches map[string]string
	// Races counts those that were left out, wholly or in part.
	Races int
	// Untried names the races that can happen, and have had no run. The test then passes only in
	// part.
	Untried []string
	// Versions has whole lines about dependencies that are not built as they are shipped.
	Versions []string
	// Notes has other lines that every result shows.
	Notes []string
}

// warnings returns the reasons for a pass in part.
func (u Unchecked) warnings() (reasons []string) {
	var caches, others []string
	for _, name := range u.Uncompared {
		if pattern, isCache := u.Caches[name]; isCache {
			caches = append(caches, strconv.Quote(pattern))
		} else {
			others = append(others, name)
		}
	}
	if len(others) > 0 {
		reasons = append(reasons, "this data cannot be compared, so a bug in it would pass: "+strings.Join(firstOf(others, NamesInLine, "names"), ", ")+
			". -v says why. If it does not matter, add a line \"ignore NAME\" to the test's approved file. "+
			"A Redis key that is a cache belongs in Service.Caches instead, since an ignored one may be stale")
	}
	if len(caches) > 0 {
		reasons = append(reasons, "these keys cannot be compared, and the flow gets along without them, so a stale cache would pass: "+
			strings.Join(firstOf(caches, NamesInLine, "keys"), ", ")+". List them in Service.Caches, which checks that the answers are the same without them")
	}
	if len(u.Untried) > 0 {
		reasons = append(reasons, "these races were not tried, so a bug in one would pass: "+strings.Join(firstOf(u.Untried, NamesInLine/2, "races"), "; ")+
			". -v says why. Service.Rivals can give a step its rival, or nil if it has none. If the flow has too many races, divide it")
	}
	return reasons
}

// NamesInLine fits a screen.
const NamesInLine = 8

// ListAll names all that is not checked, since a bug there would pass. Each line has the title.
func ListAll(title string, names []string) (lines []string) {
	for some := range slices.Chunk(names, NamesInLine) {
		lines = append(lines, title+": "+strings.Join(some, ", "))
	}
	return lines
}

// note adds a line that every result shows, once.
func (t *Table) note(line string) {
	if !slices.Contains(t.unchecked.Notes, line) {
		t.unchecked.Notes = append(slices.Clip(t.unchecked.Notes), line)
		t.describe([]string{line})
	}
}

const maxLine = 300

const maxHarms, maxValues, maxApprovals = 3, 4, 1

// labelled indents lines by the width of a label, which the first one has.
func labelled(label string, lines ...string) (text string) {
	for _, line := range lines {
		text += fmt.Sprintf("%-10s%s\n", label, line)
		label = ""
	}
	return text
}

func firstOf(lines []string, count int, what string) []string {
	if len(lines) > count+1 {
		return append(lines[:count:count], fmt.Sprintf("and %d more %s", len(lines)-count, what))
	}
	return lines
}

// Story tells a finding of an application, up to its command.
func (f Finding) Story() string {
	text := f.Headline + "\n"
	add := func(label, line string) {
		if line != "" {
			text += labelled(label, clip.To(line, maxLine))
		}
	}
	add("class", f.Meaning())
	text += f.Crash.String()
	add("code", f.Crash.DecidingLine())
	add("logs", f.Crash.Logged)
	text += labelled("harm", firstOf(f.Harms, maxHarms, "differences")...)
	if len(f.Harms) <= maxHarms+1 {
		text += labelled("", firstOf(f.Diff, maxValues, "values")...)
	} else { // the values of the first harm are enough
		text += labelled("", firstOf(f.Diff, maxValues/2, "values")...)
	}
	add("at worst", strings.Join(firstOf(f.Worst, maxHarms, "differences"), "; "))
	add("also", outcome.NameOf(f.others))
	add("when", strings.Join(f.Causes, ", "))
	if f.Fix != "" {
		add("usual fix", f.Fix+": "+f.FixURL)
	}
	add("note", f.Note)
	return text
}

// Meaning is Severity with its explanation.
func (f Finding) Meaning() string {
	if f.example == nil { // it is from JSON
		return f.Severity
	}
	return f.Severity + ": " + f.lead.Severity.Meaning()
}

// Choices has the lines that would let the test pass with the finding.
func (f Finding) Choices() string {
	approvals := firstOf(f.linesFor(outcome.Approve), maxApprovals, "lines, which FENCEPOST_APPROVE=1 writes")
	return labelled(outcome.KnowLabel, f.linesFor(outcome.Know)...) + labelled(outcome.ApproveLabel, approvals...)
}

func (f Finding) linesFor(verb string) (lines []string) {
	bare := f.Approved
	if verb == outcome.Know {
		bare = strings.Split(f.Known, "\n")
	}
	for _, line := range bare {
		lines = append(lines, verb+" "+line)
	}
	return lines
}

// IsOfApplication reports whether the table compares runs with references.
func (t *Table) IsOfApplication() bool { return t != nil && len(t.Reference) > 0 }

// KnownBugs has a line for each known finding that a run has had.
func (t *Table) KnownBugs() (lines []string) {
	for _, f := range t.Findings {
		if f.IsKnown { // a table from JSON lacks the user's own words
			lines = append(lines, "known bug: "+cmp.Or(strings.Join(f.recordedAs, "; "), strings.ReplaceAll(f.Known, "\n", "; ")))
		}
	}
	return lines
}

func counted(count int, noun string) string {
	if count == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", count, noun)
}

// Summary takes the number of all runs.
func (t *Table) Summary(runs int) string { return SummaryOf(t, Totals{Runs: runs}) }

// Totals are those of the whole test.
type Totals struct {
	Runs    int
	Servers []string
	// OmittedReplays counts the failures that no fresh process has replayed, to save time.
	OmittedReplays int
}

// SummaryOf has one line for what was tested, and one for what was not. Any line between them asks
// something of the user.
func SummaryOf(t *Table, totals Totals) string {
	known := t.KnownBugs()
	head := fmt.Sprintf("%s in %s", counted(len(t.Findings)-len(known), "finding"), counted(totals.Runs, "run"))
	if len(known) > 0 {
		head += ", and " + counted(len(known), "known bug")
	}
	head += ". -v prints the table, and what the flow does without a fault."
	if len(totals.Servers) > 0 {
		head += " It was tested on " + strings.Join(totals.Servers, "; ") + "."
	}
	unchecked, versions := t.uncheckedParts(), t.unchecked.Versions
	if totals.OmittedReplays > 0 {
		unchecked = append(unchecked, counted(totals.OmittedReplays, "replay")+" in a fresh process")
	}
	if len(versions) > 1 {
		unchecked = append(unchecked, counted(len(versions), "difference")+" from the shipped build")
		versions = nil
	}
	lines := slices.Concat([]string{head}, known, t.Remarks, versions, t.unchecked.Notes)
	if len(unchecked) > 0 {
		lines = append(lines, "not checked: "+strings.Join(unchecked, ", ")+". -v names them.")
	}
	return strings.Join(lines, "\n")
}

func (t *Table) uncheckedParts() (parts []string) {
	plans, others := 0, t.unchecked.Parts
	excluded := map[string]bool{}
	for _, cell := range t.Cells {
		plans += max(0, cell.Plans-cell.Runs)
		if cell.Excluded {
			excluded[cell.Fault] = true
		}
	}
	for _, claim := range t.Claims {
		if claim.Unchecked != "" {
			others++
		}
	}
	add := func(count int, noun string) {
		if count > 0 {
			parts = append(parts, counted(count, noun))
		}
	}
	add(plans, "planned run")
	add(len(excluded), "fault type")
	add(t.unchecked.Races, "race")
	add(t.unchecked.Values, "stored value")
	add(others, "other item")
	return parts
}
