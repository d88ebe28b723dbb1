package cilog

// The events of go test -json, which may be mixed with text. Those of several packages interleave,
// so each package has a reader of its own.

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/testjson"
	"github.com/fencepost-sim/fencepost/internal/core/text/ansi"
)

// log takes the lines of a log.
type log struct {
	failed failures
	// text reads the lines that are no events, and packages the others.
	text     *reader
	packages map[string]*stream
	// object has the lines so far of what may be an indented event.
	object []string
}

// stream is the events of one package.
type stream struct {
	*reader
	// partial is output that awaits the end of its line.
	partial string
}

func newLog() *log {
	l := &log{packages: map[string]*stream{}}
	l.text = newReader(&l.failed)
	return l
}

// line takes a line of text, an event, or a line of an event.
func (l *log) line(line string) {
	const maxEventLines = 12
	line = ansi.Strip(line)
	line = strings.ReplaceAll(line, "\u00a0", " ") // as in a log that was copied from a web page
	trimmed := strings.TrimSpace(line)
	if l.object == nil && trimmed != "{" {
		if !l.event(line) {
			l.text.line(line)
		}
		return
	}
	l.object = append(l.object, line)
	if strings.HasPrefix(trimmed, "}") || !strings.ContainsAny(trimmed, `{"`) || len(l.object) == maxEventLines {
		l.endObject()
	}
}

func (l *log) endObject() {
	var joined strings.Builder
	for _, line := range l.object {
		joined.WriteString(strings.TrimSpace(line))
	}
	if !l.event(joined.String()) {
		for _, line := range l.object {
			l.text.line(line)
		}
	}
	l.object = nil
}

// event reports whether a text has one.
func (l *log) event(text string) bool {
	start := strings.Index(text, `{"`)
	if start < 0 || !strings.Contains(text, `"Action"`) || strings.Contains(text[:start], ".go:") || l.text.message.goesOnIn(text) {
		return false
	}
	var e testjson.Event
	if json.NewDecoder(strings.NewReader(text[start:])).Decode(&e) != nil {
		return false
	}
	if l.packages[e.Package] == nil && len(l.packages) < maxOpenTests {
		l.packages[e.Package] = &stream{reader: newReader(&l.failed)}
	}
	if s := l.packages[e.Package]; s != nil {
		s.event(e)
	}
	if e.Test == "" && isVerdict(e.Action) {
		delete(l.packages, e.Package)
	}
	return true
}

func isVerdict(action string) bool { return action == "pass" || action == "fail" || action == "skip" }

func (s *stream) event(e testjson.Event) {
	if e.Action != "output" || e.Test != s.current.test {
		s.flush()
	}
	s.enter(e.Package, e.Test)
	switch {
	case e.Action == "output":
		s.partial += e.Output
		if strings.HasSuffix(e.Output, "\n") || len(s.partial) > maxLine {
			s.flush()
		}
	case isVerdict(e.Action) && e.Test == "":
		s.endPackage(e.Package, e.Action == "fail")
	case isVerdict(e.Action):
		s.endMessage()
		s.endTest(e.Test, e.Action == "fail")
	}
}

func (s *stream) flush() {
	for line := range strings.Lines(s.partial) {
		s.line(ansi.Strip(strings.TrimRight(line, "\r\n")))
	}
	s.partial = ""
}

// failures ends the log.
func (l *log) failures() []Failure {
	l.endObject()
	readers := []*reader{l.text}
	for _, name := range slices.Sorted(maps.Keys(l.packages)) {
		l.packages[name].flush()
		readers = append(readers, l.packages[name].reader)
	}
	var unfinished []Failure
	for _, p := range readers {
		p.endOutput()
		unfinished = append(unfinished, p.unfinished()...)
	}
	if len(l.failed.list) == 0 { // the log may be cut off after the failure's message
		return unfinished
	}
	return l.failed.ordered()
}
