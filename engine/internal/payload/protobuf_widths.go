package payload

import (
	"fmt"
	"math"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// checkWidths refuses a number that is too wide for its field, which protobuf truncates silently.
// A consumer meets one if its publisher has widened the field first. The wire is well-formed, since
// it has just been decoded.
func checkWidths(wire []byte, message protoreflect.MessageDescriptor) (err error) {
	for len(wire) > 0 && err == nil {
		number, kind, tag := protowire.ConsumeTag(wire)
		end := tag + protowire.ConsumeFieldValue(number, kind, wire[tag:])
		value := wire[tag:end]
		switch kind {
		case protowire.BytesType: // also a packed list
			value, _ = protowire.ConsumeBytes(value)
		case protowire.StartGroupType:
			value, _ = protowire.ConsumeGroup(number, value)
		}
		switch field := message.Fields().ByNumber(number); {
		case field == nil:
		case field.Message() != nil:
			err = checkWidths(value, field.Message())
		default:
			err = checkVarints(value, field)
		}
		wire = wire[end:]
	}
	return err
}

// narrowKinds have the range of each kind whose varints are truncated.
var narrowKinds = map[protoreflect.Kind][2]int64{
	protoreflect.BoolKind:   {0, 1},
	protoreflect.EnumKind:   {math.MinInt32, math.MaxInt32},
	protoreflect.Int32Kind:  {math.MinInt32, math.MaxInt32},
	protoreflect.Sint32Kind: {0, math.MaxUint32},
	protoreflect.Uint32Kind: {0, math.MaxUint32},
}

func checkVarints(varints []byte, field protoreflect.FieldDescriptor) error {
	limits, isNarrow := narrowKinds[field.Kind()]
	for isNarrow && len(varints) > 0 {
		value, length := protowire.ConsumeVarint(varints)
		if length < 0 || int64(value) < limits[0] || int64(value) > limits[1] {
			return fmt.Errorf("field %d of the protobuf message does not fit the %v of %s", field.Number(), field.Kind(), field.FullName())
		}
		varints = varints[length:]
	}
	return nil
}
