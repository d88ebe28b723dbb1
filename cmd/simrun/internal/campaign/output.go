package campaign

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/enginetest/mutants"
	"github.com/fencepost-sim/fencepost/reports"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// WriteJSON writes indented JSON.
func WriteJSON(out io.Writer, value any) error {
	encoder := json.NewEncoder(out)
	encoder.SetIndent("", "  ")
	return encoder.Encode(value)
}

// writeFile creates a file and calls write on it. A failed Close is an error too.
func writeFile(path string, write func(io.Writer) error) (err error) {
	file, err := os.Create(path)
	if err != nil {
		return err
	}
	defer func() {
		if closeErr := file.Close(); err == nil {
			err = closeErr
		}
	}()
	return write(file)
}

// writeTrace exports a run for tracing tools, unless path is empty.
func writeTrace(path string, run *scenarios.Run) error {
	if path == "" {
		return nil
	}
	return writeFile(path, func(out io.Writer) error { return reports.WriteTrace(out, run.Journal) })
}

// PrintReportFiles lists the report files written to the folder, unless its name is empty.
func PrintReportFiles(out io.Writer, folder string) error {
	if folder == "" {
		return nil
	}
	var others []string
	for _, format := range reports.Formats {
		if format.File != "index.html" {
			others = append(others, format.File)
		}
	}
	_, err := fmt.Fprintf(out, "report    open %s; also written: %s\n", filepath.Join(folder, "index.html"), strings.Join(others, ", "))
	return err
}

// reportRun writes a run's HTML page and its machine-readable reports. The page leads with the
// invariant that has the ID violation, unless that is "".
func reportRun(folder string, run *scenarios.Run, mutant *mutants.Mutant, violation string) error {
	if folder == "" {
		return nil
	}
	bug := BugOf(mutant)
	result := reports.Checked(run, bug)
	page := reports.PageOf(run, bug, result)
	if mutant != nil {
		page.Mutant = mutant.Name
		result.Name = fmt.Sprintf("mutant %s (%s)", mutant.Name, mutant.What)
	}
	if err := reports.WriteFiles(folder, []reports.Result{result}); err != nil {
		return err
	}
	page.LeadWith(violation)
	return writeFile(filepath.Join(folder, "index.html"), page.Write)
}
