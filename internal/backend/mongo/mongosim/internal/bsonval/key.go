package bsonval

import (
	"encoding/binary"
	"math"
	"math/big"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"
)

// Index keys are byte strings that sort like the values they encode, so an index compares keys
// without regard to types. A descending component has all its bits inverted.
//
// Every encoding starts with the value's class, a byte between 1 and 127 (128 to 254 when
// inverted), and no encoding is a prefix of another. So a class byte alone sorts below all values
// of that class.

// MaxSuffix is appended to complete key components to sort after every key that starts with them.
const MaxSuffix = "\xff"

// AppendKey appends the encoding of one key component.
func AppendKey(b []byte, v any, descending bool) []byte {
	start := len(b)
	b = AppendValue(b, v)
	if descending {
		Invert(b[start:])
	}
	return b
}

// Invert flips all bits of b, which reverses its sort order.
func Invert(b []byte) {
	for i := range b {
		b[i] = ^b[i]
	}
}

// KeyCapacity is a buffer capacity that fits nearly all keys without growing.
const KeyCapacity = 128

// KeyOf returns the ascending encoding of one value.
func KeyOf(v any) string {
	var buffer [64]byte
	return string(AppendValue(buffer[:0], v))
}

// AppendValue appends the ascending encoding of one value.
func AppendValue(b []byte, v any) []byte {
	c := ClassOf(v)
	b = append(b, byte(c))
	switch c {
	case ClassString:
		return appendText(b, text(v))
	case ClassNumber:
		return appendNumber(b, v)
	case ClassDate:
		return binary.BigEndian.AppendUint64(b, uint64(v.(bson.DateTime))^1<<63)
	case classTimestamp:
		t := v.(bson.Timestamp)
		return binary.BigEndian.AppendUint64(b, uint64(t.T)<<32|uint64(t.I))
	case classObjectID:
		id := v.(bson.ObjectID)
		return append(b, id[:]...)
	case classBool:
		if v.(bool) {
			return append(b, 2)
		}
		return append(b, 1)
	case ClassObject:
		return appendDocument(b, v.(bson.D))
	case ClassArray:
		for _, e := range v.(bson.A) {
			b = AppendValue(b, e)
		}
		return append(b, 0)
	case classBinary:
		x := v.(bson.Binary)
		b = binary.BigEndian.AppendUint32(b, uint32(len(x.Data)))
		return append(append(b, x.Subtype), x.Data...)
	case ClassRegex:
		x := v.(bson.Regex)
		return appendText(appendText(b, x.Pattern), x.Options)
	case classCode:
		return appendText(b, string(v.(bson.JavaScript)))
	case classScoped:
		x := v.(bson.CodeWithScope)
		return AppendValue(appendText(b, string(x.Code)), x.Scope)
	case classDBPointer:
		x := v.(bson.DBPointer)
		b = binary.BigEndian.AppendUint32(b, uint32(len(x.DB)))
		return append(append(b, x.DB...), x.Pointer[:]...)
	}
	return b // the classes with one value
}

// appendDocument encodes each field's class, name and value, in the order that CompareDocuments
// compares them.
func appendDocument(b []byte, d bson.D) []byte {
	for i := range d {
		b = append(b, byte(ClassOf(d[i].Value)))
		b = appendText(b, d[i].Key)
		b = AppendValue(b, d[i].Value)
	}
	return append(b, 0)
}

// appendText terminates a string with 00 01, and escapes a zero byte as 00 FF.
func appendText(b []byte, s string) []byte {
	for {
		i := strings.IndexByte(s, 0)
		if i < 0 {
			return append(append(b, s...), 0, 1)
		}
		b = append(append(b, s[:i]...), 0, 0xff)
		s = s[i+1:]
	}
}

// appendNumber encodes the largest float64 not above the number, then the remainder. The remainder
// is zero except for huge integers and decimals.
func appendNumber(b []byte, v any) []byte {
	switch v := v.(type) {
	case int32:
		return append(appendFloat(b, float64(v)), 0)
	case float64:
		return append(appendFloat(b, v), 0)
	case int64:
		if v >= -1<<53 && v <= 1<<53 {
			return append(appendFloat(b, float64(v)), 0)
		}
	}
	exact, special := Rational(v)
	switch special {
	case -2:
		return append(appendFloat(b, math.NaN()), 0)
	case -1, 1:
		return append(appendFloat(b, math.Inf(special)), 0)
	}
	return appendRational(b, exact)
}

func appendFloat(b []byte, f float64) []byte {
	if math.IsNaN(f) {
		return binary.BigEndian.AppendUint64(b, 0)
	}
	if f == 0 {
		f = 0 // normalize -0
	}
	bits := math.Float64bits(f)
	if bits>>63 == 1 {
		bits = ^bits
	} else {
		bits |= 1 << 63
	}
	return binary.BigEndian.AppendUint64(b, bits)
}

// decimalShift is a power of ten that makes every finite float64 and Decimal128, and their
// difference, an integer.
const decimalShift = 7400

func appendRational(b []byte, exact *big.Rat) []byte {
	floor, _ := exact.Float64()
	if math.IsInf(floor, 1) {
		floor = math.MaxFloat64
	}
	rest := new(big.Rat)
	if !math.IsInf(floor, -1) && rest.SetFloat64(floor).Cmp(exact) > 0 {
		floor = math.Nextafter(floor, math.Inf(-1))
	}
	if math.IsInf(floor, -1) {
		// Below every float64: encode the offset from a number that is below every decimal.
		rest.SetInt(powerOfTen(decimalShift))
		return appendRest(appendFloat(b, floor), rest.Add(rest, exact))
	}
	rest.SetFloat64(floor)
	return appendRest(appendFloat(b, floor), rest.Sub(exact, rest))
}

// appendRest encodes a non-negative remainder: a zero byte, or the digit count and the digits.
func appendRest(b []byte, rest *big.Rat) []byte {
	if rest.Sign() == 0 {
		return append(b, 0)
	}
	shift := powerOfTen(decimalShift)
	scaled := shift.Mul(shift, rest.Num())
	digits := scaled.Quo(scaled, rest.Denom()).String()
	b = append(b, 1)
	b = binary.BigEndian.AppendUint16(b, uint16(len(digits)))
	return append(append(b, strings.TrimRight(digits, "0")...), 0)
}

// Hash hashes a string, such as an encoded _id, with a seed (FNV-1a, then the MurmurHash3
// finalizer; both are public domain).
func Hash(seed uint64, id string) uint64 {
	h := seed ^ 0xcbf29ce484222325
	for i := range len(id) {
		h = (h ^ uint64(id[i])) * 0x100000001b3
	}
	h = (h ^ h>>33) * 0xff51afd7ed558ccd
	h = (h ^ h>>33) * 0xc4ceb9fe1a85ec53
	return h ^ h>>33
}
