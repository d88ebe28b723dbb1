package mongocmd

// Two different updates may set the same fields, as $setOnInsert and $inc can. Each needs a name of
// its own, or only the first would get its faults.

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// Names names the commands of a service by their kind. It keeps the shape of the first update of
// each kind. The zero value is ready, and safe for concurrent use.
type Names struct {
	mu     sync.Mutex
	shapes map[string][]string
}

// Of returns the name of a command, which is its injection point.
func (n *Names) Of(c *Command, source string) string {
	return n.distinct(kindOf(c.Verb, source, c.Command), c.Command)
}

// kindOf names the kind of a command, as in "update jobs (-lockedAt, status)". A queue claims,
// renews and ends a job with the same verb, so the name has the fields that an update removes and
// sets. Of many fields it has those that tell steps apart, and then "...".
func kindOf(verb, source string, command store.Command) string {
	const shown = 4
	name, fields := verb+" "+source, fieldsOf(command)
	if len(fields) > shown {
		ranks := ranksOf(command)
		slices.SortStableFunc(fields, func(a, b string) int { return ranks[b] - ranks[a] })
		fields = append(slices.Sorted(slices.Values(fields[:shown-1])), "...")
	}
	if len(fields) == 0 {
		return name
	}
	return name + " (" + strings.Join(fields, ", ") + ")"
}

// fieldsOf lists the fields that an update sets, and with a minus those that it removes.
func fieldsOf(command store.Command) []string {
	if command.Kind != store.Update && command.Kind != store.FindAndModify {
		return nil
	}
	fields := map[string]bool{}
	for trait := range TraitsOf(command) {
		switch does, field, _ := strings.Cut(trait, ":"); {
		case does == "unset" || does == "null":
			fields["-"+state.General(field)] = true
		case does == "set" && !strings.Contains(field, "="):
			fields[state.General(field)] = true
		}
	}
	maps.DeleteFunc(fields, func(field string, _ bool) bool { return fields["-"+field] })
	return slices.Sorted(maps.Keys(fields))
}

// ranksOf puts a status first, then what an update counts or removes, and then its dates.
func ranksOf(command store.Command) map[string]int {
	ranks := map[string]int{}
	for _, operator := range command.Update {
		fields, _ := operator.Value.(bson.D)
		for _, field := range fields {
			name := state.General(field.Key)
			_, isDate := field.Value.(bson.DateTime)
			switch {
			case operator.Key == "$unset":
				ranks["-"+name] = 2
			case statusField.MatchString(field.Key):
				ranks[name] = 3
			case operator.Key == "$inc" || operator.Key == "$push":
				ranks[name] = 2
			case isDate:
				ranks[name] = 1
			}
		}
	}
	return ranks
}

// distinct returns the kind itself for the first shape. For another it adds what differs, as in
// "update orders (paidCents) [$inc]".
func (n *Names) distinct(kind string, command store.Command) string {
	if command.Kind != store.Update && command.Kind != store.FindAndModify {
		return kind
	}
	shape := shapeOf(command)
	n.mu.Lock()
	defer n.mu.Unlock()
	first, ok := n.shapes[kind]
	if !ok {
		if n.shapes == nil {
			n.shapes = map[string][]string{}
		}
		n.shapes[kind] = shape
		return kind
	}
	without := func(all, others []string) string {
		return strings.Join(slices.DeleteFunc(slices.Clone(all), func(s string) bool { return slices.Contains(others, s) }), ", ")
	}
	if more := without(shape, first); more != "" {
		return kind + " [" + more + "]"
	}
	if fewer := without(first, shape); fewer != "" {
		return kind + " [no " + fewer + "]"
	}
	return kind
}

var (
	statusField = regexp.MustCompile(`(?i)(status|state|phase|stage|step)$`)
	statusWord  = regexp.MustCompile(`^[A-Za-z_-]{1,24}$`)
)

// shapeOf lists an update's operators, its fields, the statuses and flags that it sets, and the
// fields of its filter. It has no value that depends on the job.
func shapeOf(command store.Command) (shape []string) {
	for _, operator := range slices.Concat(command.Update, slices.Concat(command.Pipeline...)) {
		fields, ok := operator.Value.(bson.D)
		if !ok || !strings.HasPrefix(operator.Key, "$") {
			continue
		}
		shape = append(shape, operator.Key)
		for _, field := range fields {
			_, isFlag := field.Value.(bool)
			word, _ := field.Value.(string)
			if isFlag || (statusField.MatchString(field.Key) && statusWord.MatchString(word)) {
				shape = append(shape, fmt.Sprint(state.General(field.Key), "=", field.Value))
			}
		}
	}
	for _, field := range command.Filter {
		shape = append(shape, "by "+state.General(field.Key))
	}
	shape = append(shape, fieldsOf(command)...)
	slices.Sort(shape)
	return slices.Compact(shape)
}
