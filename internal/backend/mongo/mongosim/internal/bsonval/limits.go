package bsonval

import (
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

// Limits that keep one command from exhausting the stack or the memory of the process.
const (
	maxPathLength = 200 // components, as on a server
	maxValueDepth = 200
	MaxValueSize  = 64 << 20  // of one computed value
	MaxStageSize  = 512 << 20 // of one stage's total output
	// ElementCost is the overhead charged for each field or array element.
	ElementCost = 16
)

// CheckPathLength rejects a dotted path with too many components.
func CheckPathLength(path string) error {
	if len(path) >= maxPathLength && strings.Count(path, ".") >= maxPathLength {
		return mongoerr.New(mongoerr.Overflow, "FieldPath is too long: more than %d components", maxPathLength)
	}
	return nil
}

// Budget is the number of bytes that may still be computed.
type Budget int

// Reserve charges size bytes for a value that has not been built yet.
func (b *Budget) Reserve(size int) error {
	if *b -= Budget(size); *b < 0 {
		return mongoerr.New(mongoerr.ExceededMemoryLimit,
			"computed values are too large: the limit is %d MiB for one, and %d MiB for a stage",
			MaxValueSize>>20, MaxStageSize>>20)
	}
	return nil
}

// Spend charges the size of a value. It stops walking at the limit, because shared parts can add up
// to any size.
func (b *Budget) Spend(v any) error { return b.walk(v, maxValueDepth) }

func (b *Budget) walk(v any, levels int) (err error) {
	if levels < 0 {
		return mongoerr.New(mongoerr.Overflow, "a computed value exceeds %d levels of nesting", maxValueDepth)
	}
	switch x := v.(type) {
	case bson.D:
		for i := 0; i < len(x) && err == nil; i++ {
			*b -= Budget(len(x[i].Key))
			err = b.walk(x[i].Value, levels-1)
		}
	case bson.A:
		for i := 0; i < len(x) && err == nil; i++ {
			err = b.walk(x[i], levels-1)
		}
	default:
		*b -= Budget(ValueSize(v))
	}
	if err != nil {
		return err
	}
	return b.Reserve(ElementCost)
}

// CheckSize rejects a size above MaxValueSize.
func CheckSize(size int) error {
	budget := Budget(MaxValueSize)
	return budget.Reserve(size)
}
