package resp

import (
	"bytes"
	"errors"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// ProtocolError is for bytes that Redis answers by closing the connection.
type ProtocolError string

func (e ProtocolError) Error() string { return "ERR Protocol error: " + string(e) }

// ErrHTTP is the ProtocolError that Redis sends no reply for.
const ErrHTTP = ProtocolError("an HTTP request")

// ParseCommand returns the length 0 for an incomplete command. A command may be empty, and Redis
// then ignores it. An error other than a ProtocolError names what is not simulated.
func ParseCommand(data []byte) (command []string, length int, err error) {
	const maxBulk = 512 << 20
	if len(data) > 0 && data[0] != '*' {
		return parseInline(data)
	}
	line, rest, complete := bytes.Cut(data, []byte("\r\n"))
	if !complete {
		return nil, 0, nil
	}
	count, err := strconv.Atoi(string(line[1:]))
	if err != nil || count > math.MaxInt32 {
		return nil, 0, ProtocolError("invalid multibulk length")
	}
	for range count {
		line, body, complete := bytes.Cut(rest, []byte("\r\n"))
		if !complete {
			return nil, 0, nil
		} else if rest[0] != '$' {
			return nil, 0, ProtocolError("expected '$', got '" + string(rest[:1]) + "'")
		}
		size, err := strconv.Atoi(string(line[1:]))
		if err != nil || size < 0 || size > maxBulk {
			return nil, 0, ProtocolError("invalid bulk length")
		} else if len(body) < size+2 {
			return nil, 0, nil
		}
		command, rest = append(command, string(body[:size])), body[size+2:]
	}
	return command, len(data) - len(rest), nil
}

var balancedQuotes = regexp.MustCompile(`^([^"']|("(\\.|[^"\\])*"|'(\\'|[^'])*')(\s|$))*$`)

// parseInline parses a line of words, which is what Redis takes anything but an array for.
func parseInline(data []byte) (command []string, length int, err error) {
	line, _, complete := strings.Cut(string(data), "\n")
	switch command = strings.Fields(line); {
	case strings.HasPrefix(line, "\x16\x03"): // a server without TLS would leave the client waiting
		return nil, 0, errors.New("a Redis client uses TLS, which is not simulated: connect with redis://")
	case !complete:
		return nil, 0, nil
	case !balancedQuotes.MatchString(line):
		return nil, 0, ProtocolError("unbalanced quotes in request")
	case len(command) > 0 && (strings.EqualFold(command[0], "POST") || strings.EqualFold(command[0], "Host:")):
		return nil, 0, ErrHTTP
	case strings.ContainsAny(line, `"'`):
		return nil, 0, errors.New("quotes in an inline command of Redis are not simulated: send a RESP array")
	}
	return command, len(line) + 1, nil
}

// Timeout returns how long a command may block; 0 means forever. A malformed timeout is 0, too:
// the server rejects it.
func Timeout(command []string) (timeout time.Duration, blocks bool) {
	at, unit := 0, time.Second
	switch command[0] {
	case "BLPOP", "BRPOP", "BRPOPLPUSH", "BLMOVE", "BZPOPMIN", "BZPOPMAX":
		at = len(command) - 1
	case "BLMPOP", "BZMPOP":
		at = 1
	case "XREAD", "XREADGROUP":
		at, unit = StreamOption(command, "BLOCK"), time.Millisecond
	case "WAIT", "WAITAOF":
		at, unit = len(command)-1, time.Millisecond
	}
	if at == 0 || at >= len(command) {
		return 0, false
	}
	number, _ := strconv.ParseFloat(command[at], 64)
	return time.Duration(number * float64(unit)), true
}

// StreamOption returns the index after an option of XREAD or XREADGROUP, or 0.
func StreamOption(command []string, name string) int {
	for i := 1; i < len(command); i++ {
		switch strings.ToUpper(command[i]) {
		case name:
			return i + 1
		case "STREAMS":
			return 0
		case "GROUP":
			i += 2
		}
	}
	return 0
}

// ScanCursor returns the index of the cursor in a command of the SCAN family, or 0.
func ScanCursor(command []string) int {
	switch name := command[0]; {
	case name == "SCAN" && len(command) > 1:
		return 1
	case (name == "SSCAN" || name == "HSCAN" || name == "ZSCAN") && len(command) > 2:
		return 2
	}
	return 0
}

// Subscribes reports whether a command is of the SUBSCRIBE family, which replies once per channel.
func Subscribes(command []string) bool { return strings.HasSuffix(command[0], "SUBSCRIBE") }
