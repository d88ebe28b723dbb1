package simtest

import (
	"crypto/sha256"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/page"
	"github.com/fencepost-sim/fencepost/internal/core/timeline"
)

// reportDir is the folder for HTML reports. The environment variable is for go test ./..., where
// not every package defines the flag.
var reportDir = flag.String("simtest.report", os.Getenv("FENCEPOST_REPORT"), "write an HTML page about each failure into this `folder`")

var unsafeChars = regexp.MustCompile(`[^A-Za-z0-9_.-]+`)

func slug(name string) string { return strings.Trim(unsafeChars.ReplaceAllString(name, "-"), "-") }

// fileName makes a portable file name. It adds a hash if more than separators would be lost.
func fileName(name string) string {
	const maxLength = 150
	short := slug(name)
	if len(short) <= maxLength && short == strings.NewReplacer("/", "-", " ", "-").Replace(name) {
		return short
	}
	return fmt.Sprintf("%.*s-%.4x", maxLength, short, sha256.Sum256([]byte(name)))
}

// writeReport writes the HTML report of a failure if reports are enabled, and returns a line that
// names the file.
func (c checkID) writeReport(failure *finding.Failure, story finding.Story) string {
	if *reportDir == "" || failure.Outcome.Journal == nil {
		return ""
	}
	tests := strings.TrimSuffix(filepath.Base(os.Args[0]), ".test") // packages share the folder
	test := c.test
	if c.number > 1 {
		test = fmt.Sprintf("%s %d", test, c.number)
	}
	if c.finding > 1 {
		test = fmt.Sprintf("%s, finding %d", test, c.finding)
	}
	name := fileName(tests+"-"+test+"-"+failure.Violation.Property) + ".html"
	path, err := filepath.Abs(filepath.Join(*reportDir, name))
	if err == nil {
		err = writePage(path, test, failure, story, strings.Replace(replayOptions(failure), "Options{", "simtest.Options{", 1))
	}
	if err != nil {
		return fmt.Sprintf("\nno report: %v\n", err)
	}
	return fmt.Sprintf("\nreport    %s\n", path)
}

func writePage(path, test string, failure *finding.Failure, story finding.Story, reproduce string) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o777); err != nil {
		return err
	}
	file, err := os.Create(path)
	if err != nil {
		return err
	}
	p, j := page.OfFailure(test, failure), failure.Outcome.Journal
	p.Reproduce, p.Evidence, p.Race = reproduce, evidence(j, failure.Violation), story.Text(failure.Violation)
	p.Sentences = timeline.User(j, engineView(j), p.Evidence)
	return errors.Join(renderPage(file, p), file.Close())
}
