package redis

// How commands and replies appear in the journal.

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/backend/redis/resp"
	"github.com/fencepost-sim/fencepost/internal/core/world/backend"
)

// sensitiveCommands are the commands whose arguments stay out of the journal.
var sensitiveCommands = []string{"AUTH", "HELLO", "ACL", "CONFIG", "MIGRATE"}

func describeCommand(command []string) string {
	if slices.Contains(sensitiveCommands, command[0]) {
		return command[0]
	}
	return list(command, quote)
}

func list[T any](items []T, show func(T) string) string {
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

// opaqueCommands have replies that are long, secret, or differ between replays on a real server.
var opaqueCommands = []string{"HELLO", "INFO", "ACL", "CONFIG", "COMMAND", "MEMORY", "ROLE"}

func describeReply(command []string, value resp.Value) backend.Reply {
	reply := backend.Reply{Text: describeValue(value)}
	if value.Failed() {
		reply.Error, _, _ = strings.Cut(reply.Text, ", with args beginning with")
	} else if value.Kind != resp.Null && (value.Kind != resp.Integer || value.Text != "0") {
		reply.Rows = 1
	}
	if slices.Contains(opaqueCommands, command[0]) {
		reply.Text = "OK"
	}
	return reply
}

func describeValue(value resp.Value) string {
	switch value.Kind {
	case resp.Null:
		return "nil"
	case resp.Bulk, resp.Verbatim:
		return quote(value.Text)
	case resp.Map:
		return fmt.Sprint(len(value.Items)/2, " entries")
	case resp.Array, resp.Set, resp.Push:
		return "[" + list(value.Items, describeValue) + "]"
	}
	return value.Text
}
