package redis

// How commands and replies appear in the journal.

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/backend/redis/resp"
	"github.com/fencepost-sim/fencepost/internal/core/text/redact"
	"github.com/fencepost-sim/fencepost/internal/core/world/backend"
)

// sensitiveCommands are the commands whose arguments stay out of the journal.
var sensitiveCommands = []string{"AUTH", "HELLO", "ACL", "CONFIG", "MIGRATE"}

func describeCommand(command []string) string {
	if slices.Contains(sensitiveCommands, command[0]) {
		return command[0]
	}
	shown := slices.Clone(command)
	// The other commands take further keys, amounts and times after a key.
	takesValues := strings.Contains(command[0], "SET") || strings.HasPrefix(command[0], "EVAL") || command[0] == "XADD"
	for i := 2; i < len(command) && takesValues; i++ {
		name := command[i-1]
		if strings.HasSuffix(command[0], "SETEX") {
			name = command[max(1, i-2)]
		}
		if isSecretName(name) && (i > 2 || !hasFieldOrTime(command[0])) {
			shown[i] = redact.Mask
		}
	}
	return list(shown, quote)
}

// hasFieldOrTime reports whether the argument after a command's key is no value.
func hasFieldOrTime(name string) bool {
	return name[0] == 'H' || name[0] == 'X' || name[0] == 'E' || strings.HasSuffix(name, "SETEX")
}

// isSecretName takes a key or a field, and not a text that merely mentions a secret.
func isSecretName(name string) bool {
	const maxName = 100
	return len(name) <= maxName && !strings.ContainsAny(name, " {\n") && redact.IsSecretName(name)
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
	if len(text) > maxLength { // a timeline could not tell a secret whose end is cut off
		text = redact.Text(text[:min(len(text), 8*maxLength)])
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
	if isRead := strings.Contains(command[0], "GET"); isRead && !value.Failed() {
		reply.Text = describeValue(withoutSecrets(command, value))
	}
	if slices.Contains(opaqueCommands, command[0]) {
		reply.Text = "OK"
	}
	return reply
}

// withoutSecrets masks each text of a reply whose key or field is named like a secret.
func withoutSecrets(command []string, value resp.Value) resp.Value {
	isAsked := slices.ContainsFunc(command[1:], isSecretName)
	if value.Kind == resp.Bulk && isAsked {
		value.Text = redact.Mask
	}
	items := value.Items
	value.Items = slices.Clone(items)
	for i, item := range items {
		isNamed := command[0] == "HGETALL" && i%2 == 1 && isSecretName(items[i-1].Text)
		if item.Kind == resp.Bulk && (isAsked || isNamed) {
			value.Items[i].Text = redact.Mask
		}
	}
	return value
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
