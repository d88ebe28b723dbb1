package redis

// RESP: parsing commands from a stream, and formatting commands and replies for the journal.

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/alicebob/miniredis/v2/proto"

	"github.com/fencepost-sim/fencepost/internal/backend"
)

var errProtocol = errors.New("a Redis client sent something other than a RESP array: " +
	"TLS and inline commands are not simulated, so connect with redis://")

// parseCommand returns the length 0 for an incomplete command.
func parseCommand(data []byte) (command []string, length int, err error) {
	count, rest, err := parseLength('*', data)
	if count == 0 {
		err = errProtocol
	}
	if count <= 0 {
		return nil, 0, err
	}
	for range count {
		var size int
		if size, rest, err = parseLength('$', rest); size < 0 || len(rest)-2 < size {
			return nil, 0, err
		}
		command, rest = append(command, string(rest[:size])), rest[size+2:]
	}
	return command, len(data) - len(rest), nil
}

// parseLength returns -1 for a header that is incomplete or malformed.
func parseLength(kind byte, data []byte) (length int, rest []byte, err error) {
	line, rest, complete := bytes.Cut(data, []byte("\r\n"))
	if len(data) > 0 && data[0] != kind {
		return -1, nil, errProtocol
	}
	if !complete {
		return -1, nil, nil
	}
	if length, err = strconv.Atoi(string(line[1:])); err != nil || length < 0 {
		return -1, nil, errProtocol
	}
	return length, rest, nil
}

func isNil(reply string) bool { return reply == "_\r\n" || reply == "$-1\r\n" || reply == "*-1\r\n" }

// sensitiveCommands are the commands whose arguments stay out of the journal.
var sensitiveCommands = []string{"AUTH", "HELLO", "ACL", "CONFIG", "MIGRATE"}

func describeCommand(command []string) string {
	if slices.Contains(sensitiveCommands, command[0]) {
		return command[0]
	}
	return list(command, quote)
}

func list(items []string, show func(string) string) string {
	const maxItems = 12
	var shown []string
	for _, item := range items[:min(len(items), maxItems)] {
		shown = append(shown, show(item))
	}
	if len(items) > maxItems {
		shown = append(shown, "…")
	}
	return strings.Join(shown, " ")
}

func quote(text string) string {
	const maxLength = 60
	if len(text) > maxLength {
		return fmt.Sprintf("%.*q…", maxLength, text)
	}
	if text == "" || strings.ContainsFunc(text, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return strconv.Quote(text)
	}
	return text
}

func describeReply(data string) backend.Reply {
	reply := backend.Reply{Data: []byte(data), Text: describeValue(data)}
	if strings.HasPrefix(data, "-") {
		reply.Error, _, _ = strings.Cut(reply.Text, ", with args beginning with")
	} else if !isNil(data) && data != ":0\r\n" {
		reply.Rows = 1
	}
	return reply
}

func describeValue(data string) string {
	head, rest, _ := strings.Cut(data, "\r\n")
	if head == "" || isNil(data) {
		return "nil"
	}
	switch head[0] {
	case '$':
		return quote(strings.TrimSuffix(rest, "\r\n"))
	case '%':
		return head[1:] + " entries"
	case '*', '~', '>':
		items, _ := proto.ReadArray("*" + data[1:]) // server output is well-formed
		return "[" + list(items, describeValue) + "]"
	}
	return head[1:]
}
