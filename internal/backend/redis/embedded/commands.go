package embedded

import (
	_ "embed"
	"slices"
	"strconv"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/backend/redis/resp"
)

type handler func(c *conn, command []string) resp.Value

// handlers run the commands that miniredis lacks or gets wrong. Their arity has been checked.
var handlers map[string]handler

func init() { // some of them call commands in turn
	handlers = map[string]handler{}
	for _, group := range []map[string]handler{
		connectionCommands, keyCommands, collectionCommands, streamCommands, groupCommands, {
			"MULTI": (*conn).multi, "EXEC": (*conn).exec, "DISCARD": (*conn).discard, "WATCH UNWATCH": (*conn).watch,
			"EVAL EVAL_RO EVALSHA EVALSHA_RO":               (*conn).eval,
			"SCRIPT":                                        (*conn).script,
			"SCAN SSCAN HSCAN ZSCAN":                        (*conn).scan,
			"SUBSCRIBE PSUBSCRIBE UNSUBSCRIBE PUNSUBSCRIBE": (*conn).subscribe,
		},
	} {
		for names, handle := range group {
			for name := range strings.FieldsSeq(names) {
				handlers[name] = handle
			}
		}
	}
}

// spec is what COMMAND INFO says of a command.
type spec struct {
	arity            int // with the name; negative for a minimum, 0 if unknown
	writes, noScript bool
}

func (s spec) accepts(words int) bool { return words == s.arity || s.arity <= 0 && words >= -s.arity }

// A test of the parent package writes the file.
//
//go:embed commands.txt
var specText string

var specs = func() map[string]spec {
	all := map[string]spec{}
	for line := range strings.Lines(specText) {
		words := strings.Fields(line)
		arity, _ := strconv.Atoi(words[1])
		all[words[0]] = spec{arity, slices.Contains(words, "write"), slices.Contains(words, "noscript")}
	}
	return all
}()

var (
	errSyntax    = resp.Errorf("ERR syntax error")
	errNoDB      = resp.Errorf("ERR DB index is out of range")
	errInteger   = resp.Errorf("ERR value is not an integer or out of range")
	errWrongType = resp.Errorf("WRONGTYPE Operation against a key holding the wrong kind of value")
)

func wrongArity(name string) resp.Value {
	return resp.Errorf("ERR wrong number of arguments for '%s' command", strings.ToLower(name))
}

func hasOption(args []string, option string) bool {
	return slices.ContainsFunc(args, func(arg string) bool { return strings.EqualFold(arg, option) })
}

// parseInt is as strict as Redis: it takes no plus sign and no leading zero.
func parseInt(text string) (n int64, valid bool) {
	n, err := strconv.ParseInt(text, 10, 64)
	return n, err == nil && strconv.FormatInt(n, 10) == text
}

// holdsOther reports whether one of the keys exists with another type.
func (c *conn) holdsOther(kind string, keys ...string) bool {
	return slices.ContainsFunc(keys, func(key string) bool {
		actual := c.data().Type(key)
		return actual != "" && actual != kind
	})
}
