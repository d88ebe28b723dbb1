package crashtable

// The text under a table.

import (
	"fmt"
	"slices"
	"strings"
)

// Legend explains the labels that the table uses.
func (t *Table) Legend() string {
	if t.Key != "" {
		return t.Key
	}
	legend := []string{"A time is how long the work that the fault has hit waited after it."}
	if len(t.Reference) > 0 {
		legend[0] = "A time is how long a request waited for its answer after the fault."
	}
	explain := func(text string, applies func(Cell) bool) {
		if slices.ContainsFunc(t.Cells, applies) {
			legend = append(legend, text)
		}
	}
	labelled := func(label string) func(Cell) bool {
		return func(c Cell) bool { return strings.HasPrefix(c.Label(), label) }
	}
	explain("CAPITALS break a claim.", Cell.Broken)
	explain("Lower case is harm that the claims allow.", func(c Cell) bool { return c.Outcome != "" && c.Invariant == "" })
	explain("* is accepted.", func(c Cell) bool { return c.Accepted })
	explain(`"same" adds nothing to the harm without a fault.`, labelled(labelUsual))
	explain(`"-" was not reached: the fault has no place there.`, labelled(labelNoPlan))
	explain(`"off" is left out by the options.`, labelled(labelExcluded))
	explain(`"not run" has no finished run.`, labelled(labelNotRun))
	explain(`"partial" lacks some of its runs.`, labelled(labelPartial))
	return strings.Join(legend, " ")
}

// UsualHarm names the harm that needs no fault, or returns "" if there is none.
func (t *Table) UsualHarm() string {
	var outcomes []string
	var worst Cell
	for _, cell := range t.Cells {
		if cell.Outcomes == "" {
			continue
		}
		outcomes = append(outcomes, strings.Split(cell.Outcomes, ", ")...)
		if rank(cell.Outcome) > rank(worst.Outcome) {
			worst = cell
		}
	}
	if len(outcomes) == 0 {
		return ""
	}
	return fmt.Sprintf("without any fault: %s. For example, %s.", listOutcomes(outcomes), worst.What)
}

// Notes has the line of UsualHarm, one for each finding of the search, and one for each claim that
// was not checked. The outcomes of an application follow.
func (t *Table) Notes() []string {
	var notes []string
	if usual := t.UsualHarm(); usual != "" && len(t.Endings) == 0 {
		notes = append(notes, usual)
	}
	for _, found := range t.Found {
		notes = append(notes, fmt.Sprintf("%s: %s: %s", found.Window, strings.ToUpper(found.Outcome), found.What))
	}
	for _, claim := range t.Claims {
		if claim.Unchecked != "" {
			notes = append(notes, fmt.Sprintf("not checked: %s. It needs %s.", claim.Name, claim.Unchecked))
		}
	}
	return append(notes, t.endingNotes()...)
}

// Meanings explains the outcomes that the table has.
func (t *Table) Meanings() []Meaning {
	return slices.DeleteFunc(slices.Clone(meanings), func(m Meaning) bool {
		return !slices.ContainsFunc(t.Cells, func(c Cell) bool { return c.Outcome == m.Outcome })
	})
}
