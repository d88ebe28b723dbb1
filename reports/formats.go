package reports

import (
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
)

// Format is a way to write results for other programs.
type Format struct {
	File string // its usual name
	For  string // its intended reader
	// Write writes the results. The same results give the same bytes.
	Write func(out io.Writer, results []Result) error
}

// Formats lists the supported formats.
var Formats = []Format{
	{"index.html", "people", filtered(writeOverview)},
	{"results.json", "scripts; docs/results.schema.json describes it", filtered(writeJSON)},
	{"results.csv", "spreadsheets: a line for each check and for each violation", filtered(writeCSV)},
	{"junit.xml", "CI servers: JUnit's XML, a suite for each result, a test case for each check", filtered(writeJUnit)},
	{"results.sarif", "code scanning: SARIF 2.1.0, at the line of source that issued the command", filtered(writeSARIF)},
	{"summary.md", "GitHub: append it to $GITHUB_STEP_SUMMARY", filtered(writeMarkdown)},
}

// WriteFiles writes the results in every format into a folder, which it creates if needed.
func WriteFiles(folder string, results []Result) error {
	if err := os.MkdirAll(folder, 0o777); err != nil {
		return err
	}
	for _, format := range Formats {
		write := func(out io.Writer) error { return format.Write(out, results) }
		if err := writeFile(filepath.Join(folder, format.File), write); err != nil {
			return err
		}
	}
	return nil
}

func writeFile(path string, write func(io.Writer) error) error {
	file, err := os.Create(path)
	if err != nil {
		return err
	}
	return errors.Join(write(file), file.Close())
}

// jsonVersion is incremented when a change would break existing readers.
const jsonVersion = 1

// jsonResult is a result with its status.
type jsonResult struct {
	Status Status `json:"status"`
	Result
}

type jsonNote struct {
	Kind string `json:"kind"`
	Name string `json:"name"`
	Note string `json:"note"`
}

func writeJSON(out io.Writer, all report) error {
	document := struct {
		Version int            `json:"version"`
		Verdict Verdict        `json:"verdict"`
		Totals  map[Status]int `json:"totals"`
		Results []jsonResult   `json:"results"`
		Notes   []jsonNote     `json:"notes,omitempty"`
	}{Version: jsonVersion, Verdict: VerdictOf(all.Results), Totals: map[Status]int{Holds: 0, Violated: 0, Skipped: 0}, Results: []jsonResult{}}
	for _, note := range all.Notes {
		document.Notes = append(document.Notes, jsonNote{note.Kind, note.Name, note.Note})
	}
	for _, result := range all.Results {
		status := result.Status()
		document.Totals[status]++
		// Encode empty lists as [], not null.
		result.Checks = append([]Check{}, result.Checks...)
		for i := range result.Checks {
			result.Checks[i].Violations = append([]Violation{}, result.Checks[i].Violations...)
		}
		document.Results = append(document.Results, jsonResult{status, result})
	}
	encoder := json.NewEncoder(out)
	encoder.SetEscapeHTML(false)
	encoder.SetIndent("", "  ")
	return encoder.Encode(document)
}

// formula matches cells that a spreadsheet would evaluate.
var formula = regexp.MustCompile(`^\s*[=+@-]`)

// writeCSV writes a line for each check that holds, and for each violation.
func writeCSV(out io.Writer, all report) error {
	w := csv.NewWriter(out)
	// w.Error reports write errors at the end.
	line := func(fields ...string) {
		for i, field := range fields {
			if formula.MatchString(field) {
				fields[i] = "'" + field
			}
		}
		_ = w.Write(fields)
	}
	line("kind", "name", "runs", "failed", "check", "status", "step", "virtual_seconds", "what", "line", "reproduce",
		"exercise")
	for _, r := range all.Results {
		head := []string{r.Kind, r.Name, strconv.Itoa(r.Runs), strconv.Itoa(r.Failed)}
		status := string(r.Status())
		if r.Inconclusive {
			status = "inconclusive"
		}
		if len(r.Checks) == 0 || r.Skipped != "" {
			line(append(head, "", status, "", "", r.Skipped, "", r.Reproduce, "")...)
		}
		for _, c := range r.Checks {
			if len(c.Violations) == 0 && r.Skipped == "" {
				line(append(head, c.Title(), string(Holds), "", "", "", "", r.Reproduce, string(c.exercised()))...)
			}
			for _, v := range c.Violations {
				where := ""
				if len(v.Lines) > 0 {
					where = fmt.Sprintf("%s:%d", v.Lines[0].File, v.Lines[0].Line)
				}
				line(append(head, c.Title(), string(Violated), strconv.Itoa(v.Step),
					strconv.FormatFloat(v.Time.Seconds(), 'f', 3, 64), v.What, where, v.Reproduce, string(c.exercised()))...)
			}
		}
	}
	w.Flush()
	return w.Error()
}
