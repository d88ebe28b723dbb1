package player

// A run follows a worker by the steps of its commands. This file names the commands that have no
// comment, counts those that remain unknown, and refuses a worker that cannot be followed.

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// named returns the command with its step as the comment. The server still gets the original. The
// error says that the command moves a lease in a way that the invariants would misjudge.
func (r *record) named(l *incarnation, body bson.D) (bson.D, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if isStep(body) {
		l.namesSteps = true
	}
	if l.namesSteps { // so its other commands are the application's own
		return body, nil
	}
	command := commandOf(body)
	if command.Collection == "" || protocol.IsOperatorStep(command.Point) || !isDataCommand(body) {
		return body, nil
	}
	point := recognize(command)
	ofProtocol := signatures[kindOf(command.Collection)] != nil && slices.Contains(r.prefixes, prefixOf(command.Collection))
	switch description := body[0].Key + " " + command.Collection; {
	case point == protocol.SubscriptionFind, ofProtocol && point != "":
		return withPath(body, []string{"comment"}, string(point), false), nil
	case !ofProtocol:
		r.foreign.add(description, r.now())
	case traitsOf(command)["set:lockToken"]:
		return nil, fmt.Errorf("%w: %s cannot be followed: it takes a lease with %q, and the protocol leases only attempts, in %s.history",
			ErrWorker, l.name, description, prefixOf(command.Collection))
	default:
		r.unknown[description]++
	}
	return body, nil
}

// isDataCommand reports whether a command reads or writes documents. Opening a change stream does
// not count.
func isDataCommand(body bson.D) bool {
	name := body[0].Key
	if name == "aggregate" {
		return !document.Has(first(body, "pipeline"), "$changeStream")
	}
	return name == "find" || slices.Contains(writeCommands, name)
}

// repetition says how often, and from when to when, a command was sent.
type repetition struct {
	count       int
	first, last time.Duration
}

// foreignCommands holds the commands outside the protocol's collections, by name and collection.
type foreignCommands map[string]repetition

func (f foreignCommands) add(description string, now time.Duration) {
	seen, ok := f[description]
	if !ok {
		seen.first = now
	}
	seen.count++
	seen.last = now
	f[description] = seen
}

// A command that is sent minPolls times, over pollingTime, is a worker's poll for work.
const (
	minPolls    = 3
	pollingTime = 5 * time.Second
)

// pollsAnotherQueue reports whether the workers do nothing but poll collections of another
// protocol. Workers that still migrate or warm up have sent a new kind of command more recently.
func (r *record) pollsAnotherQueue() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	polls := false
	for _, seen := range r.foreign {
		if r.now()-seen.first < pollingTime {
			return false
		}
		polls = polls || (seen.count >= minPolls && seen.last-seen.first >= pollingTime)
	}
	return polls && len(r.prefixes) == 0
}

// whyNotSubscribed tells from a process's commands why it is not ready.
func (r *run) whyNotSubscribed() string {
	r.record.mu.Lock()
	foreign := slices.Sorted(maps.Keys(r.record.foreign))
	followed := len(r.record.prefixes) > 0
	r.record.mu.Unlock()
	if len(foreign) == 0 || followed {
		return fmt.Sprintf("did not subscribe within %v; check that it uses the connection string that it is given", startTime)
	}
	return fmt.Sprintf("cannot be followed: it has sent %s, and no command of the protocol, "+
		"which begins with a find in PREFIX.subscriptions", strings.Join(foreign, ", "))
}
