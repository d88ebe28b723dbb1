package cilog

// What a test has logged. Package testing indents each further line of a message by four more
// spaces than its first.

import (
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
)

// message is one that is being read.
type message struct {
	at finding.Lines
	// column is where the name of its file begins.
	column int
	// isIndented is false for what a logger has printed, and for a log that has lost its spaces.
	isIndented bool
	// awaitsText says that its first line is empty, as with Gomega. words then has the next lines.
	awaitsText bool
	words      []string
}

const indent = "    "

// goesOnIn reports whether a line is a part of the message. m may be nil.
func (m *message) goesOnIn(line string) bool {
	if m == nil || !m.isIndented {
		return false
	}
	prefix := m.column - len(indent) // that of the CI
	if len(line) < prefix-1 {
		return line == "" // the line has another prefix, or none
	}
	rest := line[min(prefix, len(line)):]
	return strings.HasPrefix(rest, indent+indent) || strings.TrimSpace(rest) == "" // a blank line may have lost its spaces
}

func (m *message) add(line string) {
	if m.awaitsText && len(m.words) < maxMessage && len(line) > m.column {
		m.words = append(m.words, strings.Fields(line[m.column:])...)
	}
}

// beginMessage takes a line, and the indexes of its match of messageBegins.
func (p *reader) beginMessage(line string, match []int) {
	at := lineAt(line[match[2]:match[3]], line[match[4]:match[5]])
	text := strings.TrimSpace(line[match[5]+len(":"):])
	p.message = &message{at: at, column: match[2], awaitsText: text == ""}
	p.message.isIndented = strings.HasSuffix(line[:match[2]], indent)
	p.assertion = nil
	switch {
	case strings.HasPrefix(text, "race detected during execution of test"):
		p.blameForRaces(p.record(p.current.test))
	case text == "": // testify begins its message on the next line
		p.assertion = &assertion{at: at}
	default:
		p.record(p.current.test).add(Symptom{Identity: finding.Identity{Kind: finding.AnAssertion, Message: text, At: at}})
	}
}

func (p *reader) endMessage() {
	m := p.message
	p.message = nil
	isOfTestify := p.assertion != nil && p.assertion.failure != nil
	if m != nil && m.awaitsText && !isOfTestify {
		symptom := finding.Identity{Kind: finding.AnAssertion, Message: strings.Join(m.words, " "), At: m.at}
		p.record(p.current.test).add(Symptom{Identity: symptom, Generic: true, Values: clipped(symptom.Message)})
	}
}
