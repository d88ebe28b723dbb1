package simtest

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/runner"
	"github.com/fencepost-sim/fencepost/internal/core/timeline"
	"github.com/fencepost-sim/fencepost/internal/tables/page"
)

// reportDir is the folder for HTML reports. The environment variable is for go test ./..., where
// not every package defines the flag.
var reportDir = flag.String("simtest.report", os.Getenv("FENCEPOST_REPORT"), "write an HTML page about each failure into this `folder`")

// writeReport writes the HTML report of a failure if reports are enabled, and returns a line that
// names the file.
func (c checkID) writeReport(record *runner.Explained, table *CrashTable) string {
	if *reportDir == "" || record.Failure.Outcome.Journal == nil {
		return ""
	}
	path := c.pagePath(record.Violation.Property)
	if err := c.writeFailurePage(path, record, table); err != nil {
		return fmt.Sprintf("\nno report: %v\n", err)
	}
	record.PageFile = filepath.Base(path)
	return fmt.Sprintf("\nreport    %s\n", path)
}

// title names the Check on its pages.
func (c checkID) title() string {
	test := c.test
	if c.number > 1 {
		test = fmt.Sprintf("%s %d", test, c.number)
	}
	if c.finding > 1 {
		test = fmt.Sprintf("%s, finding %d", test, c.finding)
	}
	return test
}

// pagePath returns the file of the Check's page about something.
func (c checkID) pagePath(about string) string {
	tests := strings.TrimSuffix(filepath.Base(os.Args[0]), ".test") // packages share the folder
	name := runner.FileName(tests+"-"+c.title()+"-"+about) + ".html"
	return runner.InPackage(filepath.Join(*reportDir, name))
}

func (c checkID) writeFailurePage(path string, record *runner.Explained, table *CrashTable) error {
	failure := record.Failure
	p := failurePage(c.title(), failure, record.Story, strings.Replace(replayOptions(failure), "Options{", "simtest.Options{", 1))
	p.Table = table
	p.Crash = record.Window
	var html strings.Builder
	if err := renderPage(&html, p); err != nil {
		return err
	}
	return writePage(path, html.String())
}

func writePage(path, html string) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o777); err != nil {
		return err
	}
	return os.WriteFile(path, []byte(html), 0o666)
}

// pageOf returns the HTML page of a failure.
func pageOf(test string, failure *finding.Failure, story finding.Story, reproduce string) (string, error) {
	var html strings.Builder
	err := renderPage(&html, failurePage(test, failure, story, reproduce))
	return html.String(), err
}

func failurePage(test string, failure *finding.Failure, story finding.Story, reproduce string) *page.Page {
	p, j := page.OfFailure(test, failure), failure.Outcome.Journal
	p.Reproduce, p.Evidence, p.Race = reproduce, evidence(j, failure.Violation), story.Text(failure.Violation)
	p.Sentences = timeline.User(j, engineView(j), p.Evidence)
	nameCallers(failure, p.Sentences, false) // the page has a place of its own for the user's lines
	return p
}
