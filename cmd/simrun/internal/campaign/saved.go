package campaign

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/text/shell"
	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/internal/enginetest/mutants"
	"github.com/fencepost-sim/fencepost/internal/enginetest/savedrun"
	"github.com/fencepost-sim/fencepost/reports"
)

// Pages returns a handler that serves a report folder, or the page of a saved run.
func Pages(path string, mutant *mutants.Mutant) (http.Handler, error) {
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		if _, err := os.Stat(filepath.Join(path, "index.html")); err != nil {
			return nil, fmt.Errorf("%s has no index.html; %s makes one", path, shell.Simrun("report", path))
		}
		return http.FileServer(http.Dir(path)), nil
	}
	saved, err := openRun(path, mutant)
	if err != nil {
		return nil, err
	}
	run, bug := saved.shown, BugOf(saved.mutant)
	ofRun := reports.PageOf(run, bug, reports.Checked(run, bug))
	ofRun.Mutant = reported(saved.mutant).Name
	ofRun.LeadWith(saved.file.Violation)
	var page bytes.Buffer
	if err := ofRun.Write(&page); err != nil {
		return nil, err
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		http.ServeContent(w, r, "index.html", time.Time{}, bytes.NewReader(page.Bytes()))
	}), nil
}

// ReportSaved writes a page for each saved run in the folders or files, and an overview. By
// default they go into the first folder, or into "fencepost-report" beside the first file.
func ReportSaved(folders []string, to string, mutant *mutants.Mutant, out io.Writer) (holds bool, err error) {
	paths, err := savedRuns(folders)
	if err != nil {
		return false, err
	}
	if to == "" {
		if to = folders[0]; isFile(to) {
			to = filepath.Join(filepath.Dir(to), "fencepost-report")
		}
	}
	if err := os.MkdirAll(to, 0o777); err != nil {
		return false, err
	}
	seen := &reports.Sweep{}
	taken := map[string]bool{"index": true}
	planted := map[string]bool{} // the mutants of the runs, with "" for none
	var results []reports.Result
	for _, path := range paths {
		name := strings.TrimSuffix(filepath.Base(path), filepath.Ext(path))
		saved, err := openRun(path, mutant)
		if err != nil {
			results = append(results, reports.Result{Kind: "run", Name: name, Skipped: err.Error(), Inconclusive: true})
			continue
		}
		run, bug := saved.shown, BugOf(saved.mutant)
		seen.AddOfMutant(explore.Judge(run), reported(saved.mutant))
		result := reports.Checked(run, bug)
		result.Kind, result.Name, result.Page = "run", name, pageName(name, taken)
		page := reports.PageOf(run, bug, result)
		page.LeadWith(saved.file.Violation)
		page.HasIndex = true
		linkLead(&result, page)
		page.Mutant = reported(saved.mutant).Name
		planted[page.Mutant] = true
		if err := writeFile(filepath.Join(to, result.Page), page.Write); err != nil {
			return false, err
		}
		results = append(results, result)
	}
	if len(planted) == 1 {
		for name := range planted {
			seen.Mutant.Name = name
		}
	}
	if err := seen.WriteFiles(to, results, nil); err != nil {
		return false, err
	}
	for i := range results {
		fmt.Fprintf(out, "%-9s %s\n", results[i].Status(), strings.TrimSuffix(results[i].Name+": "+results[i].Skipped, ": "))
	}
	return reports.VerdictOf(results).Outcome == reports.Passed, PrintReportFiles(out, to)
}

// linkLead gives the result's page to the violations of the check with which it leads.
func linkLead(result *reports.Result, page *reports.Page) {
	for _, check := range result.Checks {
		if page.Failure == nil || check.Title() != page.Failure.Violation.Property {
			continue
		}
		for i := range check.Violations {
			check.Violations[i].Page = result.Page
		}
	}
}

// savedRuns finds the replay files in the folders, by their header.
func savedRuns(folders []string) (paths []string, err error) {
	for _, folder := range folders {
		if isFile(folder) {
			paths = append(paths, folder)
			continue
		}
		entries, err := os.ReadDir(folder)
		if err != nil {
			return nil, err
		}
		for _, entry := range entries {
			path := filepath.Join(folder, entry.Name())
			if entry.Type().IsRegular() && savedrun.IsFile(path) {
				paths = append(paths, path)
			}
		}
	}
	if len(paths) == 0 {
		return nil, fmt.Errorf("no run is saved in %s; --save writes some", strings.Join(folders, ", "))
	}
	return paths, nil
}

func isFile(path string) bool {
	info, err := os.Stat(path)
	return err == nil && !info.IsDir()
}

// pageName returns an unused file name that is safe in a URL.
func pageName(name string, taken map[string]bool) string {
	base := strings.NewReplacer("#", "-", "?", "-", "%", "-", ":", "-").Replace(name)
	name = base
	for n := 2; taken[strings.ToLower(name)]; n++ {
		name = fmt.Sprintf("%s-%d", base, n)
	}
	taken[strings.ToLower(name)] = true
	return name + ".html"
}
