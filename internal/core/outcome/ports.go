package outcome

// The port of a client is another for each connection, so it means as little as a random ID.

import (
	"regexp"
	"strings"
)

const aPort = "‹port›"

// The simulated hosts have these addresses, and number their ephemeral ports from 40001.
var (
	clientAddress = regexp.MustCompile(`((?:198\.18\.\d+\.\d+|127\.0\.0\.1|\[::1\]):|\b[Pp]ort[ =])4\d{4}\b`)
	ephemeralPort = regexp.MustCompile(`^4\d{4}$`)
	portField     = regexp.MustCompile(`(?:^|[^a-z])port$|Port$|PORT$`)
)

func withoutPorts(path, text string) string {
	switch {
	case strings.Contains(text, ":4"), strings.Contains(text, "ort 4"), strings.Contains(text, "ort=4"):
		return clientAddress.ReplaceAllString(text, "${1}"+aPort)
	case len(text) == len("40001") && ephemeralPort.MatchString(text) && portField.MatchString(path):
		return aPort
	}
	return text
}
