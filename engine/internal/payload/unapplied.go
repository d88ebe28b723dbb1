package payload

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
)

// A consumer can have a codec for a value that its publisher wrote without one. Either the
// publisher has the same type and lacks the codec, or it has another type and wrote what the codec
// expects: 5000 is then a time.Duration of 5 µs, or an int64 of milliseconds. Where the BSON type
// rules out the first, the codec is applied. Otherwise it is not, and the consumer is told.

// Unapplied is a value for which the client has a codec, and that was written without one.
type Unapplied struct {
	Path string
	Type reflect.Type
}

func (u Unapplied) Error() string {
	return fmt.Sprintf("its publisher encoded %s without a registered codec, but this client has one for %v, "+
		"and needs its registry for another field; handle the event with the publisher's registry", u.Path, u.Type)
}

// Reporting returns a codec that calls report when it decodes data without a codec of the client's
// that release 8f79ceb7 would have applied. It names the first such value.
func (c Codec) Reporting(report func(Unapplied)) Codec {
	c.report = report
	return c
}

// reportUnapplied is called after the document was decoded with the dialect.
func (c Codec) reportUnapplied(into reflect.Type, document bson.Raw, format Format, used dialect) {
	own, jsonTags := c.own(), format.Encoding == ClientJSONTags
	if c.report == nil || used == own || jsonTags != own.jsonTags || slices.Contains(format.Codecs, anywhere) {
		return
	}
	f := fitter{Codec: c, dialect: own, publisherTags: jsonTags}
	if u, ok := errors.AsType[Unapplied](f.check(into, document.Lookup(root), parsePaths(format.Codecs).under(root), newTrail())); ok {
		c.report(u)
	}
}

// defaultMayWrite reports whether the default registry can store a t as that BSON type. It is true
// if a marshaler or a special encoder decides.
func defaultMayWrite(t reflect.Type, stored bson.Type) bool {
	var plain any // has the generic encoder of t's kind
	var writes []bson.Type
	switch zero := reflect.Zero(t); {
	case t == reflect.TypeFor[time.Time]():
		return stored == bson.TypeDateTime
	case zero.CanInt():
		plain, writes = int64(0), []bson.Type{bson.TypeInt32, bson.TypeInt64}
	case zero.CanUint():
		plain, writes = uint64(0), []bson.Type{bson.TypeInt32, bson.TypeInt64}
	case zero.CanFloat():
		plain, writes = 0.0, []bson.Type{bson.TypeDouble}
	case t.Kind() == reflect.String:
		plain, writes = "", []bson.Type{bson.TypeString}
	case t.Kind() == reflect.Struct:
		plain, writes = struct{}{}, []bson.Type{bson.TypeEmbeddedDocument}
	case t.Kind() == reflect.Array || t.Kind() == reflect.Slice:
		plain = reflect.Zero(plainTypes[t.Kind()]).Interface()
		writes = []bson.Type{bson.TypeArray, bson.TypeBinary, bson.TypeEmbeddedDocument}
	default:
		return true
	}
	own, _ := standardRegistry[false].LookupEncoder(t)
	generic, _ := standardRegistry[false].LookupEncoder(reflect.TypeOf(plain))
	return slices.Contains(writes, stored) || differ(own, generic)
}
