package reports

import (
	"encoding/xml"
	"fmt"
	"io"
	"strings"
)

// The JUnit XML elements that CI servers read, as defined in Jenkins' junit-10.xsd.
type (
	junitSuites struct {
		XMLName  xml.Name     `xml:"testsuites"`
		Tests    int          `xml:"tests,attr"`
		Failures int          `xml:"failures,attr"`
		Suites   []junitSuite `xml:"testsuite"`
	}
	junitSuite struct {
		Name     string      `xml:"name,attr"`
		Tests    int         `xml:"tests,attr"`
		Failures int         `xml:"failures,attr"`
		Errors   int         `xml:"errors,attr"` // required, although every problem is a failure
		Skipped  int         `xml:"skipped,attr"`
		Time     string      `xml:"time,attr,omitempty"`
		Cases    []junitCase `xml:"testcase"`
	}
	junitCase struct {
		Class   string         `xml:"classname,attr"`
		Name    string         `xml:"name,attr"`
		Time    string         `xml:"time,attr,omitempty"`
		Skipped *junitMessage  `xml:"skipped"`
		Failure []junitMessage `xml:"failure"`
	}
	junitMessage struct {
		Message string `xml:"message,attr"`
		Type    string `xml:"type,attr,omitempty"`
		Text    string `xml:",chardata"`
	}
)

// writeJUnit writes JUnit's XML: a suite for each result, and a test case for each of its checks.
// An invariant that judged no case is skipped. The row of a table is one case.
func writeJUnit(out io.Writer, of report) error {
	results := of.Results
	if len(results) == 0 { // CI servers reject a file without a test case
		for _, note := range of.Notes {
			results = append(results, Result{Kind: note.Kind, Name: note.Name, Skipped: note.Note})
		}
	}
	all := junitSuites{}
	for i := range results {
		suite := junitSuiteOf(&results[i])
		all.Tests += suite.Tests
		all.Failures += suite.Failures
		all.Suites = append(all.Suites, suite)
	}
	if _, err := io.WriteString(out, xml.Header); err != nil {
		return err
	}
	encoder := xml.NewEncoder(out)
	encoder.Indent("", "  ")
	if err := encoder.Encode(all); err != nil {
		return err
	}
	_, err := io.WriteString(out, "\n")
	return err
}

func junitSuiteOf(r *Result) junitSuite {
	suite := junitSuite{Name: strings.TrimSpace(r.Kind + " " + r.Name)}
	if r.Took > 0 {
		suite.Time = fmt.Sprintf("%.3f", r.Took.Seconds())
	}
	add := func(name string) *junitCase {
		suite.Tests++
		suite.Cases = append(suite.Cases, junitCase{Class: suite.Name, Name: name})
		return &suite.Cases[len(suite.Cases)-1]
	}
	fail := func(message junitMessage) junitSuite {
		alone := add(r.Name)
		alone.Time = suite.Time
		alone.Failure = []junitMessage{message}
		suite.Failures = 1
		return suite
	}
	if r.Inconclusive && r.Status() == Skipped {
		u := r.unfinished()
		return fail(junitMessage{Message: u.Title + ": " + u.Reason, Type: "inconclusive", Text: u.text()})
	}
	if status := r.Status(); status == Skipped || len(r.Checks) == 0 {
		alone := add(r.Name)
		alone.Time = suite.Time
		if status == Skipped {
			suite.Skipped, alone.Skipped = 1, &junitMessage{Message: r.Skipped}
		}
		return suite
	}
	if r.IsRow {
		row := add(r.Name)
		row.Time = suite.Time
		var violations []Violation
		for _, check := range r.Checks {
			for _, v := range check.Violations {
				v.What = check.Title() + ": " + v.What
				violations = append(violations, v)
			}
		}
		if len(violations) > 0 {
			suite.Failures = 1
			row.Failure = []junitMessage{failureOf(r.Name, violations)}
		}
		return suite
	}
	for i := range r.Checks {
		one := add(r.Checks[i].Title())
		if violations := r.Checks[i].Violations; len(violations) > 0 {
			suite.Failures++
			one.Failure = []junitMessage{failureOf(one.Name, violations)}
		} else if r.Checks[i].Vacuous() {
			suite.Skipped++
			one.Skipped = &junitMessage{Message: r.Checks[i].whyVacuous()}
		}
	}
	suite.Cases[0].Time = suite.Time // readers add up the cases
	return suite
}

// failureOf joins the violations of a check: a test case has one failure.
func failureOf(name string, violations []Violation) junitMessage {
	message := junitMessage{Message: violations[0].sentence(), Type: name}
	if more := len(violations) - 1; more > 0 {
		message.Message += fmt.Sprintf(" (and %d more)", more)
	}
	var b strings.Builder
	for i := range violations {
		if i > 0 && violations[i].Story == violations[0].Story {
			b.WriteString("\n" + violations[i].sentence() + "\n") // of the same run
			continue
		}
		b.WriteString("\n" + violations[i].details())
	}
	message.Text = b.String()
	return message
}
