package payload

import (
	"reflect"

	"go.mongodb.org/mongo-driver/v2/bson"
)

// maxDepth bounds the walk over a value, in which each pointer and interface counts too. MongoDB
// stores only 180 levels, so the limit refuses nothing that could be stored.
const maxDepth = 1000

// checkDepth refuses a value that refers to itself, at which the encoder would overflow the stack
// and end the process.
func (d dialect) checkDepth(v reflect.Value, depth int) *lossError {
	if !isContainer(v.Kind()) || d.hasOwnEncoder(v) && v.Type() != reflect.TypeFor[bson.D]() {
		return nil
	}
	if depth == maxDepth {
		return &lossError{reason: `it refers to itself, or is nested deeper than MongoDB allows; tag a field that points back bson:"-"`}
	}
	for inner, step := range d.partsOf(v, isContainer) {
		if lost := d.checkDepth(inner, depth+1); lost != nil {
			if depth < shownDepth { // the first steps show the cycle
				lost.under(step())
			}
			return lost
		}
	}
	return nil
}

const shownDepth = 8
