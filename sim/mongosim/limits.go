package mongosim

import (
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"
)

// Limits that keep one command from exhausting the stack or the memory of the process.
const (
	maxPathLength = 200 // components, as on a server
	maxValueDepth = 200
	maxValueSize  = 64 << 20  // of one computed value
	maxStageSize  = 512 << 20 // of all that one stage computes
	// elementCost is what a field or an array element counts beside its content.
	elementCost = 16
)

func checkPathLength(path string) error {
	if len(path) >= maxPathLength && strings.Count(path, ".") >= maxPathLength {
		return refuse(codeOverflow, "FieldPath is too long: more than %d components", maxPathLength)
	}
	return nil
}

// budget is how many bytes may still be computed.
type budget int

// reserve is for a value that has not been built yet.
func (b *budget) reserve(size int) error {
	if *b -= budget(size); *b < 0 {
		return refuse(codeExceededMemoryLimit,
			"computed values are too large: the limit is %d MiB for one, and %d MiB for a stage",
			maxValueSize>>20, maxStageSize>>20)
	}
	return nil
}

// spend charges a value. It stops at the limit: parts that are shared can add up to any size.
func (b *budget) spend(v any) error { return b.walk(v, maxValueDepth) }

func (b *budget) walk(v any, levels int) (err error) {
	if levels < 0 {
		return refuse(codeOverflow, "a computed value exceeds %d levels of nesting", maxValueDepth)
	}
	switch x := v.(type) {
	case bson.D:
		for i := 0; i < len(x) && err == nil; i++ {
			*b -= budget(len(x[i].Key))
			err = b.walk(x[i].Value, levels-1)
		}
	case bson.A:
		for i := 0; i < len(x) && err == nil; i++ {
			err = b.walk(x[i], levels-1)
		}
	default:
		*b -= budget(valueSize(v))
	}
	if err != nil {
		return err
	}
	return b.reserve(elementCost)
}

// checkSize refuses to build a value of so many bytes.
func checkSize(size int) error {
	room := budget(maxValueSize)
	return room.reserve(size)
}
