package player

// Two different updates may set the same fields, as $setOnInsert and $inc can. Each needs a name of
// its own, or only the first would get its faults.

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// commandNames keeps the shape of the first update of each kind.
type commandNames struct {
	mu     sync.Mutex
	shapes map[string][]string
}

// distinct returns the kind itself for the first shape. For another it adds what differs, as in
// "update orders (paidCents) [$inc]".
func (n *commandNames) distinct(kind string, command store.Command) string {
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

// shapeOf lists an update's operators, the statuses and flags that it sets, and the fields of its
// filter. It has no value that depends on the job.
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
	slices.Sort(shape)
	return slices.Compact(shape)
}
