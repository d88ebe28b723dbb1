package wire

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
	"math"
	"strconv"
	"strings"
	"unicode/utf8"
)

// Kind is a class of types.
type Kind int

// The kinds.
const (
	Null Kind = iota
	Number
	Text
	Bytes
	Time // a date, with or without a time of day
	JSON
)

// Value is a field or a parameter, in the form of the text protocol.
type Value struct {
	Kind Kind
	Text string
}

// SQL returns a literal that means the same in every sql_mode.
func (v Value) SQL() string {
	switch {
	case v.Kind == Null:
		return "NULL"
	case v.Kind == Number:
		return v.Text
	case v.Kind == Bytes, !utf8.ValidString(v.Text):
		return fmt.Sprintf("x'%x'", v.Text)
	case strings.ContainsAny(v.Text, "\\\x00"):
		return fmt.Sprintf("_utf8mb4 x'%x'", v.Text)
	}
	return "'" + strings.ReplaceAll(v.Text, "'", "''") + "'"
}

// JSON has the forms of times and bytes that package outcome decodes.
func (v Value) JSON() string {
	text := v.Text
	switch v.Kind {
	case Null:
		return "null"
	case Number, JSON:
		if json.Valid([]byte(text)) { // a number with ZEROFILL is not
			return text
		}
	case Bytes:
		text = `\x` + hex.EncodeToString([]byte(text))
	case Time:
		text = strings.Replace(text, " ", "T", 1)
	}
	quoted, _ := json.Marshal(text) // a string cannot fail
	return string(quoted)
}

// The protocol's types.
const (
	typeTiny, typeShort, typeLong, typeFloat, typeDouble, typeNull = 1, 2, 3, 4, 5, 6
	typeTimestamp, typeLongLong, typeInt24, typeDate, typeTime     = 7, 8, 9, 10, 11
	typeDateTime, typeYear, typeJSON, typeDecimal                  = 12, 13, 245, 246
)

var integerSizes = [256]uint64{typeTiny: 1, typeShort: 2, typeYear: 2, typeInt24: 4, typeLong: 4, typeLongLong: 8}

// Column describes a field or a parameter.
type Column struct {
	Name                 string
	code                 byte
	isUnsigned, isBinary bool
}

func parseColumn(body []byte) (c Column) {
	const binaryCollation, unsignedFlag = 63, 32
	r := reader{data: body}
	for range 4 { // the catalog, the database, the table's alias and its name
		r.counted()
	}
	c.Name = string(r.counted())
	r.counted() // the name behind an alias
	r.number()  // the size of the rest
	c.isBinary = r.fixed(2) == binaryCollation
	r.bytes(4) // the width
	c.code = byte(r.fixed(1))
	c.isUnsigned = r.fixed(2)&unsignedFlag != 0
	return c
}

func (c Column) kind() Kind {
	switch {
	case integerSizes[c.code] > 0, c.code == typeFloat, c.code == typeDouble, c.code == typeDecimal:
		return Number
	case c.code == typeTimestamp, c.code == typeDate, c.code == typeDateTime:
		return Time
	case c.code == typeJSON:
		return JSON
	case c.isBinary && c.code != typeTime:
		return Bytes
	}
	return Text
}

func hasBit(bits []byte, i int) bool { return i/8 < len(bits) && bits[i/8]>>(i%8)&1 != 0 }

func (r *reader) binaryValues(columns []Column, isAbsent func(int) bool) []Value {
	values := make([]Value, len(columns))
	for i, column := range columns {
		if !isAbsent(i) && column.code != typeNull {
			values[i] = Value{column.kind(), r.binaryValue(column)}
		}
	}
	return values
}

func (r *reader) binaryValue(c Column) string {
	switch size := integerSizes[c.code]; {
	case size > 0 && c.isUnsigned:
		return strconv.FormatUint(r.fixed(size), 10)
	case size > 0:
		unused := 64 - 8*size
		return strconv.FormatInt(int64(r.fixed(size)<<unused)>>unused, 10)
	case c.code == typeFloat:
		return fmt.Sprint(math.Float32frombits(uint32(r.fixed(4))))
	case c.code == typeDouble:
		return fmt.Sprint(math.Float64frombits(r.fixed(8)))
	}
	v := reader{data: r.counted()}
	switch {
	case c.kind() == Time:
		date := fmt.Sprintf("%04d-%02d-%02d ", v.fixed(2), v.fixed(1), v.fixed(1))
		return date + v.clock(0)
	case c.code != typeTime:
		return string(v.data)
	case v.fixed(1) != 0:
		return "-" + v.clock(v.fixed(4))
	}
	return v.clock(v.fixed(4))
}

func (r *reader) clock(days uint64) string {
	text := fmt.Sprintf("%02d:%02d:%02d.%06d", 24*days+r.fixed(1), r.fixed(1), r.fixed(1), r.fixed(4))
	return strings.TrimSuffix(text, ".000000")
}
