package payload

// The wire format does not say what its values mean: one varint is -500 as an int64, and
// 18446744073709551116 as a uint64. So an event lists the types of its messages, and a consumer
// compares what each value has meant with what its own type makes of it.

import (
	"fmt"
	"iter"
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
)

// messageTypes is Format.Protobuf as a set, while a publisher collects it.
type messageTypes map[string]bool

// add lists the message of a node, and the types that occur in it.
func (m messageTypes) add(n node) {
	message := descriptorOf(n.goType)
	_, wire := n.stored.Binary()
	m[string(message.FullName())+"="+n.pattern()] = true
	m.addTypes(wire, message)
}

func (m messageTypes) addTypes(wire []byte, message protoreflect.MessageDescriptor) {
	m[definitionOf(message)] = true
	if content, packed := unpackAny(wire, message); packed != nil {
		m.addTypes(content, packed.Descriptor())
	}
	for value := range wireValues(wire) {
		if field := message.Fields().ByNumber(value.number); field != nil && field.Message() != nil {
			m.addTypes(value.content, field.Message())
		}
	}
}

var definitions sync.Map // of protoreflect.MessageDescriptor to string

// definitionOf returns the entry of a message type, as in "shop.Order 1:int64 2:.shop.Line".
func definitionOf(message protoreflect.MessageDescriptor) string {
	return cached(&definitions, message, func() string {
		text := string(message.FullName())
		for i := range message.Fields().Len() {
			field := message.Fields().Get(i)
			text += fmt.Sprintf(" %d:%s", field.Number(), typeOfField(field))
		}
		return text
	})
}

// typeOfField returns the field's kind, or a dot and the name of its message.
func typeOfField(field protoreflect.FieldDescriptor) string {
	if field.Message() != nil {
		return "." + string(field.Message().FullName())
	}
	return field.Kind().String()
}

// publishedTypes is Format.Protobuf. It is empty in the events of earlier releases.
type publishedTypes []string

// at returns the name of the message that was published as the node, or "".
func (p publishedTypes) at(n node) string {
	for _, entry := range p {
		name, pattern, ok := strings.Cut(entry, "=")
		if ok && covers(pattern, n.path()) {
			return name
		}
	}
	return ""
}

// definition returns the entry of a message type, or "".
func (p publishedTypes) definition(name string) string {
	for _, entry := range p {
		if defined, _, _ := strings.Cut(entry, " "); defined == name {
			return entry
		}
	}
	return ""
}

// typeIn returns the type of a field in a definition, or "".
func typeIn(definition string, number protowire.Number) string {
	_, rest, _ := strings.Cut(definition, " "+strconv.Itoa(int(number))+":")
	name, _, _ := strings.Cut(rest, " ")
	return name
}

// sharesField reports whether the node's message has a field of the one that was published. An
// empty field is not on the wire, so without the publisher's type that may always be so.
func (p publishedTypes) sharesField(n node) bool {
	_, wire := n.stored.Binary()
	own, definition := descriptorOf(n.goType).Fields(), p.definition(p.at(n))
	for i := range own.Len() {
		sent := typeIn(definition, own.Get(i).Number())
		empty := wireValue{wireType: wireTypeOf(sent, own.Get(i))}
		if sent != "" && empty.misreadBy(own.Get(i), sent) == "" {
			return true
		}
	}
	for value := range wireValues(wire) { // a relay keeps the fields that it does not know
		if own.ByNumber(value.number) != nil {
			return true
		}
	}
	return definition == "" || own.Len() == 0
}

// wireTypeOf returns the wire type of a value that was sent as a type, and is read by a field.
func wireTypeOf(sent string, field protoreflect.FieldDescriptor) protowire.Type {
	if kind, isNumber := numberKinds[sent]; isNumber {
		return kind.wireType
	}
	if field.Kind() == protoreflect.GroupKind {
		return protowire.StartGroupType
	}
	return protowire.BytesType
}

// meansOther reports whether two messages are known to differ in meaning, however alike their
// fields are. Other names prove nothing, since a message may be renamed.
func meansOther(sent, own string) bool {
	const duration, timestamp = "google.protobuf.Duration", "google.protobuf.Timestamp"
	isWrapped := (sent == anyName) != (own == anyName)
	return isWrapped || (sent == duration && own == timestamp) || (sent == timestamp && own == duration)
}

// check returns an error if the node's message does not read a value as it was meant.
func (p publishedTypes) check(n node) error {
	_, wire := n.stored.Binary()
	return p.checkWire(wire, p.at(n), descriptorOf(n.goType))
}

func (p publishedTypes) checkWire(wire []byte, sentAs string, message protoreflect.MessageDescriptor) error {
	// The publisher's type is unknown for the events of earlier releases, and for a bytes field.
	if p.definition(sentAs) != "" && message.Fields().Len() > 0 && meansOther(sentAs, string(message.FullName())) {
		return fmt.Errorf("the protobuf message is a %s, and no %s", sentAs, message.FullName())
	}
	if content, packed := unpackAny(wire, message); packed != nil {
		return p.checkWire(content, string(packed.Descriptor().FullName()), packed.Descriptor())
	}
	definition := p.definition(sentAs)
	var taken []protoreflect.Descriptor // the fields and oneofs that have room for one value
	for value := range wireValues(wire) {
		field := message.Fields().ByNumber(value.number)
		if field == nil {
			continue
		}
		sent := typeIn(definition, value.number)
		if problem := value.misreadBy(field, sent); problem != "" {
			return fmt.Errorf("field %d of the protobuf message %s %s", value.number, problem, field.FullName())
		}
		if field.Cardinality() != protoreflect.Repeated {
			var slot protoreflect.Descriptor = field
			if oneof := field.ContainingOneof(); oneof != nil {
				slot = oneof
			}
			if slices.Contains(taken, slot) {
				return fmt.Errorf("field %d of the protobuf message is one of several values for %s, which holds one", value.number, slot.FullName())
			}
			taken = append(taken, slot)
		}
		if field.Message() != nil {
			if err := p.checkWire(value.content, strings.TrimPrefix(sent, "."), field.Message()); err != nil {
				return err
			}
		}
	}
	return nil
}

// misreadBy says why the field would not read the value as it was meant, in words that precede the
// field's name, or returns "". sent is the publisher's type of the field, or "" if that is unknown.
func (v wireValue) misreadBy(field protoreflect.FieldDescriptor, sent string) string {
	const otherType = "has another type than"
	own, isNumber := numberKinds[field.Kind().String()]
	meant, wasNumber := numberKinds[sent]
	if !isNumber {
		wantsGroup := field.Kind() == protoreflect.GroupKind
		isMessageAsText := strings.HasPrefix(sent, ".") && field.Kind() == protoreflect.StringKind
		isTextAsMessage := sent == "string" && field.Message() != nil
		isDelimited := (v.wireType == protowire.BytesType && !wantsGroup) || (v.wireType == protowire.StartGroupType && wantsGroup)
		if !isDelimited || wasNumber || isMessageAsText || isTextAsMessage {
			return otherType
		}
		return ""
	}
	if sent == "" {
		meant, wasNumber = numberKinds[own.widest], true
	}
	isPacked := v.wireType == protowire.BytesType && field.IsList()
	if !wasNumber || meant.wireType != own.wireType || (v.wireType != own.wireType && !isPacked) {
		return otherType
	}
	for bits := range wireNumbers(v.content, own.wireType) {
		if own.read(bits) != meant.read(bits) {
			return fmt.Sprintf("does not fit the %v of", field.Kind())
		}
	}
	return ""
}

// number is the meaning of a value of a numeric field, of any sign and width.
type number struct {
	bits              uint64
	negative, isFloat bool
}

func signed(n int64) number    { return number{bits: uint64(n), negative: n < 0} }
func unsigned(n uint64) number { return number{bits: n} }
func float(n uint64) number    { return number{bits: n, isFloat: n != 0} }

// numberKinds says how each numeric kind reads the bits on the wire.
var numberKinds = map[string]struct {
	wireType protowire.Type
	widest   string // the kind that stands in for an unknown publisher's
	read     func(uint64) number
}{
	"bool":     {protowire.VarintType, "uint64", func(n uint64) number { return unsigned(min(n, 1)) }},
	"enum":     {protowire.VarintType, "int64", func(n uint64) number { return signed(int64(int32(n))) }},
	"int32":    {protowire.VarintType, "int64", func(n uint64) number { return signed(int64(int32(n))) }},
	"int64":    {protowire.VarintType, "int64", func(n uint64) number { return signed(int64(n)) }},
	"uint32":   {protowire.VarintType, "uint64", func(n uint64) number { return unsigned(n & math.MaxUint32) }},
	"uint64":   {protowire.VarintType, "uint64", unsigned},
	"sint32":   {protowire.VarintType, "sint64", func(n uint64) number { return signed(protowire.DecodeZigZag(n & math.MaxUint32)) }},
	"sint64":   {protowire.VarintType, "sint64", func(n uint64) number { return signed(protowire.DecodeZigZag(n)) }},
	"fixed32":  {protowire.Fixed32Type, "fixed32", unsigned},
	"sfixed32": {protowire.Fixed32Type, "sfixed32", func(n uint64) number { return signed(int64(int32(n))) }},
	"float":    {protowire.Fixed32Type, "float", float},
	"fixed64":  {protowire.Fixed64Type, "fixed64", unsigned},
	"sfixed64": {protowire.Fixed64Type, "sfixed64", func(n uint64) number { return signed(int64(n)) }},
	"double":   {protowire.Fixed64Type, "double", float},
}

// wireValue is one occurrence of a field on the wire.
type wireValue struct {
	number   protowire.Number
	wireType protowire.Type
	content  []byte // without its tag and its length
}

// wireValues yields the values of a message, as far as it is well-formed.
func wireValues(wire []byte) iter.Seq[wireValue] {
	return func(yield func(wireValue) bool) {
		for len(wire) > 0 {
			number, wireType, end := protowire.ConsumeField(wire)
			if end < 0 {
				return
			}
			_, _, tag := protowire.ConsumeTag(wire)
			content := wire[tag:end]
			switch wireType {
			case protowire.BytesType:
				content, _ = protowire.ConsumeBytes(content)
			case protowire.StartGroupType:
				content, _ = protowire.ConsumeGroup(number, content)
			}
			if !yield(wireValue{number, wireType, content}) {
				return
			}
			wire = wire[end:]
		}
	}
}

// wireNumbers yields the bits of one number, or of each in a packed list.
func wireNumbers(content []byte, wireType protowire.Type) iter.Seq[uint64] {
	return func(yield func(uint64) bool) {
		for len(content) > 0 {
			var bits uint64
			var length int
			switch wireType {
			case protowire.VarintType:
				bits, length = protowire.ConsumeVarint(content)
			case protowire.Fixed64Type:
				bits, length = protowire.ConsumeFixed64(content)
			default:
				var narrow uint32
				narrow, length = protowire.ConsumeFixed32(content)
				bits = uint64(narrow)
			}
			if length < 0 || !yield(bits) {
				return
			}
			content = content[length:]
		}
	}
}

// The fields of a google.protobuf.Any.
const (
	anyName    = "google.protobuf.Any"
	anyTypeURL = 1
	anyContent = 2
)

// unpackAny returns the content of an Any, with the type as which this program would unpack it. The
// type is nil for another message, and for content that the program does not know.
func unpackAny(wire []byte, message protoreflect.MessageDescriptor) (content []byte, packed protoreflect.MessageType) {
	if message.FullName() != anyName {
		return nil, nil
	}
	for value := range wireValues(wire) {
		switch value.number {
		case anyTypeURL:
			packed, _ = protoregistry.GlobalTypes.FindMessageByURL(string(value.content))
		case anyContent:
			content = value.content
		}
	}
	return content, packed
}

var descriptors sync.Map // of reflect.Type to protoreflect.MessageDescriptor

// descriptorOf is for a type that readsAsMessage accepts, and that was just encoded or decoded.
func descriptorOf(t reflect.Type) protoreflect.MessageDescriptor {
	return cached(&descriptors, t, func() protoreflect.MessageDescriptor {
		return messageOf(reflect.New(t).Elem()).ProtoReflect().Descriptor()
	})
}
