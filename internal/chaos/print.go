package chaos

// Prints the result of a table for a terminal. A pass fits a screen, and the failures come last.

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/fencepost-sim/fencepost/internal/chaos/check"
	"github.com/fencepost-sim/fencepost/internal/chaos/rows"
	"github.com/fencepost-sim/fencepost/internal/core/text/clip"
	"github.com/fencepost-sim/fencepost/internal/core/text/inert"
	"github.com/fencepost-sim/fencepost/reports"
)

// The size of a pass, without -v.
const screenLines, screenColumns = 20, 120

// page collects the text of a result. Unless it is verbose, it wraps long lines.
type page struct {
	strings.Builder
	isVerbose bool
}

// line adds a line with an indent, and indents what it wraps further.
func (p *page) line(indent int, text string) {
	const hanging = 8
	text = inert.Text(text)
	if !p.isVerbose && indent+len([]rune(text)) > screenColumns {
		space := max(indent+2, min(4*indent, hanging))
		head, rest, _ := strings.Cut(text, "  ") // the gap behind FAIL stays
		if len(head) > len("FAIL") || rest == "" {
			head, rest = "", text
		} else {
			head += "  "
		}
		text = head + strings.ReplaceAll(wrap(rest, screenColumns-space), "\n", "\n"+strings.Repeat(" ", space))
	}
	p.WriteString(strings.Repeat(" ", indent) + text + "\n")
}

func (p *page) sentences(all ...string) {
	for _, sentence := range all {
		p.line(0, sentence+".")
	}
}

func (t *TableReport) print(out io.Writer) error {
	isVerbose := t.isVerbose || t.config.Service.IsBuiltIn()
	top, bottom := &page{isVerbose: isVerbose}, &page{isVerbose: isVerbose}
	if isVerbose {
		t.printDetails(top)
	} else {
		t.printRows(bottom)
	}
	bottom.sentences(t.notes...)
	for _, warning := range t.warnings {
		bottom.sentences("Warning: " + warning)
	}
	if len(t.verdict.Rows) > 0 && !isVerbose && t.Holds() {
		bottom.sentences(strings.Join(t.guarantees(), ". "))
	} else if len(t.verdict.Rows) > 0 {
		bottom.sentences(t.guarantees()...)
	}
	t.printGaps(bottom)
	t.printFindings(bottom)
	t.printVerdict(bottom)
	if len(t.verdict.Rows) == 1 {
		if err := t.printTimeline(top); err != nil {
			return err
		}
	} else if !isVerbose {
		t.printSteps(top, screenLines-1-strings.Count(bottom.String(), "\n"))
	}
	_, err := io.WriteString(out, top.String()+bottom.String())
	return err
}

// printTimeline prints that of the only run, unless its failure has it.
func (t *TableReport) printTimeline(p *page) error {
	row := &t.verdict.Rows[0]
	if seen := t.journals[row.Trial.Name]; seen != nil {
		defer p.line(0, "")
		return reports.Timeline(p, seen.journal)
	}
	if row.HasRun() && !row.Fails() {
		p.WriteString(timelineOf(row) + "\n")
	}
	return nil
}

// resultOf is the verdict on a run in a word.
func resultOf(row *check.Row) string {
	switch {
	case row.Run.Absent != "":
		return "no such window"
	case row.Fails():
		return "FAIL"
	case len(row.Findings) > 0:
		return "known"
	case row.Open != "":
		return "not checked"
	}
	return "ok"
}

// printSteps shows each fault at each step, in about so many lines. A step that has failed stays.
func (t *TableReport) printSteps(p *page, lines int) {
	var steps, failing, columns []string
	results := map[[2]string]string{}
	for _, row := range t.verdict.Rows {
		if row.Trial.Column == "" || row.Run.Absent != "" {
			continue
		}
		cell, result := [2]string{row.Trial.Step, row.Trial.Column}, strings.ReplaceAll(resultOf(&row), "not checked", "SKIP")
		if results[cell] == "" || results[cell] == "ok" {
			results[cell] = result
		}
		if result != "ok" {
			failing = append(failing, row.Trial.Step)
		}
		columns = append(columns, row.Trial.Column)
	}
	for _, step := range t.queue.Life {
		hasFault := slices.ContainsFunc(rows.Columns, func(column string) bool { return results[[2]string{step.Name, column}] != "" })
		if hasFault && !slices.Contains(steps, step.Name) {
			steps = append(steps, step.Name)
		}
	}
	if len(steps) == 0 {
		return
	}
	columns = slices.DeleteFunc(slices.Clone(rows.Columns), func(column string) bool { return !slices.Contains(columns, column) })
	const around, maxName, minSteps = 3, 58, 2 // the empty lines and the header
	p.line(0, "")
	grid := tabwriter.NewWriter(p, 0, 0, 2, ' ', 0)
	fmt.Fprintln(grid, "step\t"+strings.Join(columns, "\t"))
	room, hidden := max(minSteps, lines-around), 0
	if !t.Holds() {
		room = screenLines
	}
	for i, step := range steps {
		if len(steps) > room && i >= room-1 && !slices.Contains(failing, step) {
			hidden++
			continue
		}
		fmt.Fprint(grid, inert.Text(clip.To(step, maxName)))
		for _, column := range columns {
			fmt.Fprint(grid, "\t", cmp.Or(results[[2]string{step, column}], "-"))
		}
		fmt.Fprintln(grid)
	}
	_ = grid.Flush() // a strings.Builder does not fail
	if hidden > 0 {
		p.line(0, fmt.Sprintf("%d more steps are ok; -v shows all", hidden))
	}
	p.line(0, "")
}

// printRows names the rows by their result, and counts the other runs.
func (t *TableReport) printRows(p *page) {
	for _, result := range []string{"ok", "known", "not checked", "FAIL", "no such window"} {
		var names []string
		others := 0
		for _, row := range t.verdict.Rows {
			switch {
			case resultOf(&row) != result || (row.Run.Absent != "" && t.selection == ""):
			case row.Trial.IsRow || len(t.verdict.Rows) == 1:
				names = append(names, row.Trial.Name)
			default:
				others++
			}
		}
		if others > 0 {
			names = append(names, fmt.Sprintf("%d more", others))
		}
		if len(names) > 0 {
			p.line(0, strings.Replace(result, "FAIL", "failed", 1)+": "+strings.Join(names, ", "))
		}
	}
}

// printDetails prints each run, the full tables and the description.
func (t *TableReport) printDetails(p *page) {
	for _, row := range t.verdict.Rows {
		var names []string
		for _, f := range row.Findings {
			names = append(names, f.Name())
		}
		why := cmp.Or(row.Run.Absent, row.Open)
		if why != "" {
			why = ": " + why
		}
		result := strings.TrimSpace(resultOf(&row)+" "+strings.Join(names, ", ")) + why
		p.line(0, row.Trial.Name+": "+result)
		if row.Trial.Alias != "" {
			p.line(2, "that is "+row.Trial.Alias+": "+result)
		}
	}
	for _, table := range t.Tables {
		fmt.Fprintf(p, "\n%s\n", &table)
	}
	p.line(0, "")
	if t.queue.HasLife && !t.queue.IsProtocol() {
		p.line(0, `The queue's description. Correct a wrong line under "table" in the gate's file, or with --describe KEY=VALUE:`)
		p.WriteString(t.queue.YAML(t.verdict.Bookkeeping) + "\n")
	}
	p.sentences(t.details()...)
}

// details has what only -v and the page say.
func (t *TableReport) details() (sentences []string) {
	if len(t.verdict.Compared) > 0 {
		sentences = append(sentences, "Compared with runs without faults: "+strings.Join(t.verdict.Compared, ", "))
	}
	if t.queue.Takeover > 0 {
		sentences = append(sentences, fmt.Sprintf("In the run that measured the lease, the queue handed a dead worker's job on after %v",
			t.queue.Takeover.Round(time.Millisecond)))
	}
	var results []reports.Result
	for _, r := range t.Reports {
		results = append(results, r.Result)
	}
	if unchecked := reports.Unchecked(results...); unchecked != "" {
		sentences = append(sentences, strings.TrimSuffix(unchecked, "."))
	}
	return sentences
}

var titles = map[string]string{check.Convergence: "Convergence", check.Fencing: "Fencing", check.NextAttempt: "One next attempt"}

// guarantees says of each that it holds, is broken, or was not checked.
func (t *TableReport) guarantees() (lines []string) {
	for _, g := range t.verdict.Guarantees {
		var result string
		switch {
		case g.Finding != nil && g.Finding.Known == "":
			result = "BROKEN, in " + g.Window
		case g.Finding != nil:
			result = "broken, and known, in " + g.Window
		case g.Name == check.NextAttempt && t.isAtMostOnce:
			result = "none is due, since the workers deliver at most once"
		case g.Runs > 0 && t.selection != "":
			result = "holds in the selected rows"
		case g.Runs > 0:
			result = "holds"
		case g.Name == check.Fencing && t.config.Plan.Workers == 1:
			result = "not at stake with one worker"
		default:
			result = "not checked"
		}
		lines = append(lines, titles[g.Name]+": "+result)
	}
	return lines
}

// printGaps prints those that are not known. The gaps with one reason share it.
func (t *TableReport) printGaps(p *page) {
	gaps := slices.DeleteFunc(slices.Clone(t.verdict.Gaps), func(gap check.Gap) bool { return gap.Known != "" })
	for len(gaps) > 0 {
		why := gaps[0].Why
		p.line(0, "")
		p.line(2, "SKIP  "+gaps[0].Line()+": "+why)
		for _, gap := range gaps {
			if advice := t.adviceOn(gap, ""); gap.Why == why && advice != "" {
				p.line(8, advice)
			}
		}
		gaps = slices.DeleteFunc(gaps, func(gap check.Gap) bool { return gap.Why == why })
	}
}

// printFindings prints each failure with the run that shows it best, and names its other runs.
func (t *TableReport) printFindings(p *page) {
	var failing []check.Row
	for _, row := range t.verdict.Rows {
		if row.Fails() {
			failing = append(failing, row)
		}
	}
	slices.SortStableFunc(failing, func(a, b check.Row) int { return cmp.Compare(rows.Risk(a.Trial), rows.Risk(b.Trial)) })
	var printed []string
	for i, row := range failing {
		fresh := slices.DeleteFunc(slices.Clone(row.Findings), func(f check.Finding) bool {
			return f.Known != "" || slices.Contains(printed, f.Line(row.Trial.Window()))
		})
		if len(fresh) == 0 {
			continue
		}
		p.line(0, "")
		p.line(0, row.Trial.Name)
		for _, f := range fresh {
			printed = append(printed, f.Line(row.Trial.Window()))
			c := t.checkOf(&row, f)
			p.line(2, "FAIL  "+violationLines(c)[0])
			for line := range strings.Lines(c.Violations[0].Story) {
				p.line(8, strings.TrimSuffix(line, "\n"))
			}
			var others []string
			for _, other := range failing[i+1:] {
				isSame := func(g check.Finding) bool {
					return g.Known == "" && g.Line(other.Trial.Window()) == f.Line(row.Trial.Window())
				}
				if slices.ContainsFunc(other.Findings, isSame) {
					others = append(others, other.Trial.Name)
				}
			}
			if len(others) > 0 {
				p.line(8, "also in: "+strings.Join(firstOf(others, 3), "; "))
			}
		}
		if !allObserved(&row) {
			p.WriteString(timelineOf(&row))
		}
		p.WriteString("  again: " + t.config.only(row.Trial.Name) + "\n")
	}
}

func (t *TableReport) printVerdict(p *page) {
	var known, unchecked []string
	for _, r := range t.Reports {
		known = append(known, r.knownLines...)
	}
	for _, gap := range t.verdict.Gaps {
		unchecked = append(unchecked, gap.Name)
	}
	slices.Sort(known)
	verdict := "IT HOLDS: no check has failed"
	switch {
	case slices.ContainsFunc(t.verdict.Rows, func(row check.Row) bool { return row.Fails() }):
		p.line(0, "")
		p.sentences("IT DOES NOT HOLD: see the lines with FAIL")
		return
	case !t.Holds():
		p.line(0, "")
		p.sentences("INCONCLUSIVE: see the lines with SKIP")
		return
	case len(known) > 0:
		verdict = "IT HOLDS, apart from its known failures: " + strings.Join(slices.Compact(known), ", ")
	}
	if len(unchecked) > 0 {
		verdict = strings.Replace(verdict, "HOLDS", "HOLDS ONLY IN PART", 1) + ". Not checked: " + strings.Join(unchecked, ", ")
	}
	p.sentences(verdict)
	p.sentences(t.provisos...)
}
