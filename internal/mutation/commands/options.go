package commands

// The mutants that change a flag or an option of a command.

import (
	"fmt"
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
)

// An option is a field of store.Command, with the one change that a mutant makes to it. Hint only
// chooses an index, and NoRetry and After need a driver or a secondary, so they have none.
type option struct {
	name    string
	applies func(c store.Command) bool
	change  func(c store.Command) store.Command
	// decides reports whether the change matters although the command selects the same documents.
	// It is nil if it does not.
	decides func(selected [][]bson.D) bool
}

var options = []option{
	{
		name:    "Upsert",
		applies: func(c store.Command) bool { return isUpsert(&c) },
		change:  inEachPart(func(upsert, _ *bool) { *upsert = false }),
		decides: hasEmptyPart,
	},
	{
		name:    "Multi",
		applies: func(c store.Command) bool { return c.Multi || slices.ContainsFunc(c.Statements, isMulti) },
		change:  inEachPart(func(_, multi *bool) { *multi = false }),
	},
	{
		name:    "ReturnBefore",
		applies: func(c store.Command) bool { return c.Kind == store.FindAndModify },
		change: func(c store.Command) store.Command {
			c.ReturnBefore = !c.ReturnBefore
			return c
		},
		decides: func([][]bson.D) bool { return true }, // an upsert needs no document
	},
	{
		name:    "Unordered",
		applies: func(c store.Command) bool { return len(c.Documents)+len(c.Statements) > 1 },
		change: func(c store.Command) store.Command {
			c.Unordered = !c.Unordered
			return c
		},
		decides: func([][]bson.D) bool { return true }, // a part may fail
	},
	{
		name:    "Sort",
		applies: func(c store.Command) bool { return len(c.Sort) > 0 },
		change: func(c store.Command) store.Command {
			c.Sort = reversed(c.Sort)
			return c
		},
	},
	{
		name:    "Limit",
		applies: func(c store.Command) bool { return c.Limit > 0 },
		change: func(c store.Command) store.Command {
			c.Limit = 0
			return c
		},
	},
}

func optionNamed(name string) option {
	return options[slices.IndexFunc(options, func(o option) bool { return o.name == name })]
}

func isMulti(s store.Statement) bool { return s.Multi }

func hasEmptyPart(selected [][]bson.D) bool {
	return slices.ContainsFunc(selected, func(part []bson.D) bool { return len(part) == 0 })
}

func inEachPart(change func(upsert, multi *bool)) func(store.Command) store.Command {
	return func(c store.Command) store.Command {
		change(&c.Upsert, &c.Multi)
		c.Statements = slices.Clone(c.Statements)
		for i := range c.Statements {
			change(&c.Statements[i].Upsert, &c.Statements[i].Multi)
		}
		return c
	}
}

// reversed turns an order round. Without any, the hinted index would often give the same.
func reversed(order bson.D) bson.D {
	order = slices.Clone(order)
	for i, key := range order {
		order[i].Value = 1
		if fmt.Sprint(key.Value) == "1" {
			order[i].Value = -1
		}
	}
	return order
}
