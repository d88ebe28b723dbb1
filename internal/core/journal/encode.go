package journal

import (
	"fmt"
	"strconv"
)

// AppendLine appends the event in its stable encoding: one JSON object, without line break, whose
// fields come in a fixed order and are left out when empty. Two events are equal if and only if
// their lines are.
func (j *Journal) AppendLine(line []byte, event *Event) []byte {
	line = append(line, `{"step":`...)
	line = strconv.AppendInt(line, int64(event.Step), 10)
	line = append(line, `,"time":`...)
	line = strconv.AppendInt(line, int64(event.Time), 10)
	line = AppendString(line, "kind", event.Kind.String())
	if event.Process != 0 {
		line = AppendString(line, "process", j.ProcessName(event.Process))
	}
	line = AppendNumber(line, "task", int64(event.Task))
	if event.Data != nil {
		line = event.Data.AppendFields(line)
	}
	return append(line, '}')
}

// Line returns the encoded event as a string.
func (j *Journal) Line(event *Event) string { return string(j.AppendLine(nil, event)) }

func AppendString(line []byte, key, value string) []byte {
	if value == "" {
		return line
	}
	return AppendQuoted(AppendKey(line, key), value)
}

func AppendNumber(line []byte, key string, value int64) []byte {
	if value == 0 {
		return line
	}
	return strconv.AppendInt(AppendKey(line, key), value, 10)
}

func AppendFlag(line []byte, key string, set bool) []byte {
	if !set {
		return line
	}
	return strconv.AppendBool(AppendKey(line, key), true)
}

func AppendKey(line []byte, key string) []byte {
	line = append(line, ',', '"')
	line = append(line, key...)
	return append(line, '"', ':')
}

// AppendQuoted writes a JSON string. Bytes that are not UTF-8 become U+FFFD, as JSON demands.
func AppendQuoted(line []byte, text string) []byte {
	plain := 0
	for plain < len(text) && isPlain(text[plain]) {
		plain++
	}
	line = append(append(line, '"'), text[:plain]...)
	for _, r := range text[plain:] {
		switch {
		case r == '"' || r == '\\':
			line = append(line, '\\', byte(r))
		case r < 0x20 || r == 0x7f:
			line = fmt.Appendf(line, `\u%04x`, r)
		default:
			line = append(line, string(r)...)
		}
	}
	return append(line, '"')
}

// isPlain reports whether a byte needs no escaping in a JSON string.
func isPlain(b byte) bool { return b >= 0x20 && b < 0x7f && b != '"' && b != '\\' }
