// Package ginkgo reads the failures that the runner Ginkgo prints, in its versions 1 and 2. Ginkgo
// tells package testing only that its whole suite has failed, so a spec's message and line are
// known from this text alone.
package ginkgo

import (
	"regexp"
	"strconv"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/text/ansi"
)

// Failure is a spec that has failed.
type Failure struct {
	// Spec is the end of the spec's name. It is empty if the text lacks it.
	Spec string
	// Message is in one line. It is empty in the summary at the end of a suite.
	Message string
	// Path and Line are where the spec has failed.
	Path string
	Line int
}

// Read returns the failures in the output of a suite, without those of its summary.
func Read(output string) []Failure {
	if !strings.Contains(output, "] at: ") && !strings.Contains(output, "Failure") && !strings.Contains(output, "Panic") {
		return nil
	}
	var reader Reader
	var failures []Failure
	for line := range strings.Lines(ansi.Strip(output)) {
		if f, ok := reader.Line(strings.TrimRight(line, "\r\n")); ok && f.Message != "" {
			failures = append(failures, f)
		}
	}
	return failures
}

// RanNoSpec reports whether the output is that of a suite whose selected specs were all skipped.
func RanNoSpec(output string) bool { return strings.Contains(output, "Ran 0 of ") }

// FocusFlag begins the flag that selects specs by their names.
const FocusFlag = "-ginkgo.focus="

// part is the part of a report in which a Reader is.
type part int

const (
	outside part = iota
	header
	message
	// oldHeader and oldMessage are those of version 1, which has no label before the message.
	oldHeader
	oldMessage
	summary
)

// Reader takes a text line by line. Each line may have a prefix of the same width.
type Reader struct {
	part part
	// column is where the text of the current part begins.
	column int
	spec   string
	words  []string
}

// maxWords bounds a message, since a value may be printed in full.
const maxWords = 200

var (
	headerBegins  = regexp.MustCompile(`\[(?:FAILED|PANICKED|TIMEDOUT)\] \[[\d.]+ seconds\]`)
	oldBegins     = regexp.MustCompile(`•!? (?:Failure|Panic).*\[[\d.]+ seconds\]`)
	specName      = regexp.MustCompile(`\[It\] (.*?)(?: \[[^\]]*\])*\s*$`)
	oldSpecName   = regexp.MustCompile(`^(.*) \[It\]$`)
	messageBegins = regexp.MustCompile(`\[(?:FAILED|PANICKED|TIMEDOUT)\] (\S.*)`)
	messageEnds   = regexp.MustCompile(`In \[[^\]]+\] at: (\S+\.go):(\d+)`)
	summaryBegins = regexp.MustCompile(`\[(?:FAIL|Fail)\] .*\[[A-Z]\w+\]`)
	onlyPlace     = regexp.MustCompile(`(?:^|\s)(\S+\.go):(\d+)\s*$`)
)

// Line returns the failure that a line completes.
func (r *Reader) Line(line string) (Failure, bool) {
	if r.begins(line) || r.part == outside {
		return Failure{}, false
	}
	text := strings.TrimSpace(line[min(r.column, len(line)):])
	place := onlyPlace.FindStringSubmatch(line)
	switch {
	case strings.Contains(line, "------------------------------"):
		*r = Reader{}
	case r.part == header:
		r.noteSpec(specName, line)
	case r.part == oldHeader && text == "":
		r.part = oldMessage
	case r.part == oldHeader:
		r.noteSpec(oldSpecName, text)
	case r.part == message && messageEnds.MatchString(line):
		return r.end(messageEnds.FindStringSubmatch(line)), true
	case r.part == oldMessage && place != nil && text == strings.TrimSpace(place[0]), r.part == summary && place != nil:
		return r.end(place), true
	case r.part == summary:
		*r = Reader{}
	case len(r.words) < maxWords:
		r.words = append(r.words, strings.Fields(text)...)
	}
	return Failure{}, false
}

// begins reports whether the line begins a part.
func (r *Reader) begins(line string) bool {
	if !strings.Contains(line, "ED] ") && !strings.Contains(line, "OUT] ") && !strings.Contains(line, "•") && !strings.Contains(line, "[F") {
		return false // as most lines of a large log
	}
	old, begun := oldBegins.FindStringIndex(line), messageBegins.FindStringSubmatchIndex(line)
	switch {
	case headerBegins.MatchString(line):
		*r = Reader{part: header}
	case old != nil:
		*r = Reader{part: oldHeader, column: len(strings.TrimRight(line[:old[0]], "•"))}
	case begun != nil && !strings.HasPrefix(line[begun[2]:], "in ["): // that is an entry of the timeline
		*r = Reader{part: message, column: begun[0], spec: r.spec, words: strings.Fields(line[begun[2]:])}
	case summaryBegins.MatchString(line):
		*r = Reader{part: summary}
		r.noteSpec(specName, line)
	default:
		return false
	}
	return true
}

func (r *Reader) noteSpec(name *regexp.Regexp, line string) {
	if m := name.FindStringSubmatch(line); m != nil && r.spec == "" && !strings.Contains(m[1], ".go:") {
		r.spec = m[1]
	}
}

// end takes a match with a path and a line.
func (r *Reader) end(place []string) Failure {
	number, _ := strconv.Atoi(place[2]) // one that is too large matches nothing
	f := Failure{Spec: r.spec, Message: strings.Join(r.words, " "), Path: place[1], Line: number}
	*r = Reader{}
	return f
}
