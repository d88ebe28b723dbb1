package updates

import (
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/expr"
)

// modifier is an update operator. compute gets the current value or Missing, and returns the new
// value, or Missing to remove the field.
type modifier struct {
	name string
	// creates is true if the operator creates missing intermediate documents.
	creates bool
	check   func(c *change) error
	compute func(m *Modifiers, c *change, old any, env *expr.Env) (value any, err error)
	// always is true if it counts as a change even when the value is the same.
	always bool
}

var modifierTable map[string]*modifier

// renameOperator sets the new path. A separate $unset removes the old one.
var renameOperator = &modifier{name: "$rename", creates: true, compute: computeRename}

func init() { // avoids an initialization cycle
	table := []*modifier{
		{name: "$set", creates: true, compute: computeSet},
		{name: "$setOnInsert", creates: true, compute: computeSet},
		{name: "$unset", compute: func(*Modifiers, *change, any, *expr.Env) (any, error) { return bsonval.Missing{}, nil }},
		renameOperator,
		{name: "$inc", creates: true, check: checkNumber("increment"), compute: computeInc},
		{name: "$mul", creates: true, check: checkNumber("multiply"), compute: computeMul},
		{name: "$min", creates: true, compute: computeExtreme(-1)},
		{name: "$max", creates: true, compute: computeExtreme(1)},
		{name: "$currentDate", creates: true, check: checkCurrentDate, compute: computeCurrentDate, always: true},
		{name: "$push", creates: true, check: checkPush, compute: computePush},
		{name: "$addToSet", creates: true, check: checkAddToSet, compute: computeAddToSet},
		{name: "$pop", check: checkPop, compute: computePop},
		{name: "$pull", check: checkPull, compute: computePull},
		{name: "$pullAll", check: checkPullAll, compute: computePull},
		{name: "$bit", creates: true, check: checkBit, compute: computeBit},
	}
	modifierTable = map[string]*modifier{}
	for _, m := range table {
		modifierTable[m.name] = m
	}
}
