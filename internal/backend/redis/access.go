package redis

// What a command touches.

import (
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
	"github.com/fencepost-sim/fencepost/internal/core/state"
)

var boundaries = map[string]operation.Boundary{"MULTI": operation.Begin, "EXEC": operation.Commit, "DISCARD": operation.Rollback}

// zeroIsNoMiss has the commands that count only the new members, or return a number of their own.
var zeroIsNoMiss = []string{"HSET", "ZADD", "DECR", "DECRBY", "INCRBY", "HINCRBY"}

func isScript(name string) bool {
	return strings.HasPrefix(name, "EVAL") || strings.HasPrefix(name, "FCALL")
}

// isOfChannels holds for the commands whose order decides who gets a message. They count as writes.
func isOfChannels(name string) bool {
	return strings.HasSuffix(name, "PUBLISH") || strings.HasSuffix(name, "SUBSCRIBE")
}

// accessOf has all that is known before the command runs.
func accessOf(command []string) *operation.Access {
	name := command[0]
	a := &operation.Access{Boundary: boundaries[name], WritesAnyway: slices.Contains(zeroIsNoMiss, name)}
	a.IsComplete = addKeys(a, command) && !isScript(name) // which may use keys that it does not declare
	if isScript(name) {
		return a
	}
	u, isKnown := usageOf(command)
	a.IsReadOnly = isKnown && !u.writes && name != "EXEC" && !isOfChannels(name)
	if len(a.Uses) > 0 {
		a.Subject = a.Uses[0].Object
	}
	if len(command) > 1 && !slices.Contains(sensitiveCommands, name) {
		word, _, _ := strings.Cut(quote(command[1]), " ")
		a.Target = "redis:" + state.General(strings.Trim(word, `"`))
	}
	return a
}

// addKeys reports false if the command may touch other keys too, as FLUSHDB does.
func addKeys(a *operation.Access, command []string) (isComplete bool) {
	// Addressing a large command key by key would cost more than the races that it saves.
	const maxKeys = 100
	if name := command[0]; isOfChannels(name) && len(command) > 1 {
		a.Add(command[1], true)
		hasPatterns := name == "PSUBSCRIBE" || name == "PUNSUBSCRIBE"
		return strings.HasSuffix(name, "PUBLISH") || (len(command) == 2 && !hasPatterns)
	}
	u, isKnown := usageOf(command)
	for _, spec := range u.specs {
		keys, ok := spec.keysIn(command)
		if !ok || len(a.Uses)+len(keys) > maxKeys {
			return false
		}
		for _, key := range keys {
			a.Add(key, spec.writes)
		}
	}
	return isKnown && (len(u.specs) > 0 || (!u.reads && !u.writes))
}

// ScriptRuns implements resp.ScriptWatcher. A real server does not call it, so its scripts conflict
// with everything.
func (c *session) ScriptRuns(command []string) {
	a := c.op.Access
	a.IsComplete = addKeys(a, command) && (a.IsComplete || !c.isInScript)
	c.isInScript = true
}

// describeResult takes the text of the reply.
func (c *session) describeResult(text string) {
	c.isInScript = false
	c.op.Access.IsQueued = c.inMulti && text == "QUEUED"
	c.op.Access.IsEmpty = slices.Contains([]string{"nil", "0", "[]", `""`}, text)
}
