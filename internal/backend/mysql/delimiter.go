package mysql

// DELIMITER is a command of the mysql client, which dumps use around triggers and routines. The
// server parses their bodies by itself, so a semicolon can take the place of any delimiter.

import (
	"regexp"
	"strings"
)

// delimiterLine takes no word, since a column may be called delimiter.
var delimiterLine = regexp.MustCompile(`(?i)^\s*delimiter\s+([^\w\s]+)\s*$`)

func withoutDelimiters(script string) string {
	const blanks = " \t\r\n"
	var plain strings.Builder
	delimiter := ";"
	for line := range strings.Lines(script) {
		if match := delimiterLine.FindStringSubmatch(line); match != nil {
			delimiter = match[1]
			continue
		}
		statement, isEnd := strings.CutSuffix(strings.TrimRight(line, blanks), delimiter)
		if !isEnd || delimiter == ";" {
			plain.WriteString(line)
			continue
		}
		plain.WriteString(statement)
		if !strings.HasSuffix(strings.TrimRight(plain.String(), blanks), ";") {
			plain.WriteString(";")
		}
		plain.WriteString("\n")
	}
	return plain.String()
}
