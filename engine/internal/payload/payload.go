// Package payload converts the data of events to and from BSON, as the user's client does.
//
// A consumer decodes with its own registry, unless the event's [Format] says that the defaults of
// package bson encoded it.
package payload

import (
	"bytes"
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"sync"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
)

// Encoding is the stored field "encoding" of an event.
type Encoding string

// The encodings. This is a stored format.
const (
	Default        Encoding = ""
	Client         Encoding = "client"           // the publisher's registry and options
	ClientJSONTags Encoding = "client-json-tags" // the same, with UseJSONStructTags

	Protobuf         Encoding = "protobuf"           // the defaults, and messages in their wire format
	ProtobufJSONTags Encoding = "protobuf-json-tags" // the same, with UseJSONStructTags
)

// A registry caches the field names of each struct, whichever tags they came from. So one registry
// must never be used both with and without JSON tags.
var standardRegistry = map[bool]*bson.Registry{false: bson.NewRegistry(), true: bson.NewRegistry()}

// Format is how an event's data was encoded. The zero value stands for the defaults.
type Format struct {
	Encoding Encoding
	// Registry says whether the publisher had a registry of its own. It is nil in the zero value,
	// and in the events of release 0.4.
	Registry *bool
	// Uncoded lists the defined types that were written without a codec, each with a path, as in
	// "time.Duration=data.steps.*.wait". It is nil in the events of earlier releases.
	Uncoded []string
	// Codecs is what those have instead: the paths at which a codec has written, or nil if the
	// event does not say. Only release 0.5 stored a list that is not empty.
	Codecs []string
	// Protobuf has the type of each message in its wire format, as in "shop.Line=data.lines.*",
	// and the fields of each type that occurs, as in "shop.Line 1:string 2:.shop.Price". It is nil
	// in the events of earlier releases.
	Protobuf []string
	// Omitted has the paths of the struct fields that were left out as empty.
	Omitted []string
}

// arrayOverhead bounds the bytes that a BSON array adds to each of its strings.
const arrayOverhead = 16

// Size bounds the stored bytes of the lists that have no limit of their own.
func (f Format) Size() (size int) {
	for _, entry := range slices.Concat(f.Protobuf, f.Omitted) {
		size += len(entry) + arrayOverhead
	}
	return size
}

func (f Format) hasWireFormat() bool { return f.Encoding == Protobuf || f.Encoding == ProtobufJSONTags }

// Codec encodes and decodes the data of events. It is safe for concurrent use.
type Codec struct {
	writer, reader dialect
	format         Format
	// keepsBSONTypes says that the client asks for BSON's types in an any, instead of Go's.
	keepsBSONTypes bool
}

// New returns the codec for a client. With writeDefaults, the client's settings only decode.
func New(client store.Codec, writeDefaults bool) Codec {
	own := dialect{Registry: client.Registry, JSONTags: client.JSONTags, Encoder: client.Encoder, Decoder: client.Decoder, wired: &sync.Map{}}
	c := Codec{writer: own, reader: own}
	c.keepsBSONTypes = c.reader.wantsBSONTypes()
	switch {
	case writeDefaults:
		c.writer = dialect{}
	case client.JSONTags:
		c.format = Format{Encoding: ClientJSONTags, Registry: new(client.Registry != nil)}
	case client.Registry != nil || client.Encoder != nil || client.Decoder != nil:
		c.format = Format{Encoding: Client, Registry: new(client.Registry != nil)}
	}
	return c
}

// Encode returns data as BSON. It refuses a value that a handler of a T would not get as it is.
func Encode[T any](c Codec, data T) (bson.RawValue, Format, error) {
	// The encoder gets a copy, which has no address. A T that is an interface keeps that type.
	value := reflect.ValueOf(struct{ Data T }{data}).Field(0)
	if lost := c.writer.checkDepth(value, 0); lost != nil {
		return bson.RawValue{}, Format{}, lost
	}
	writer, format := c.writer, c.format
	// Every consumer can read messages beside the defaults, whatever its registry.
	if declarationOf(value.Type()).hasMessage && !writer.usesCodec(value) {
		writer, format = dialect{JSONTags: writer.JSONTags}, Format{Encoding: Protobuf, Registry: new(false)}
		if writer.JSONTags {
			format.Encoding = ProtobufJSONTags
		}
	}
	encoded, err := writer.encodeWhole(value)
	if err != nil {
		return bson.RawValue{}, Format{}, err
	}
	if format.Encoding == Client || format.Encoding == ClientJSONTags {
		format.Uncoded = writer.uncoded(data)
	}
	writer.describe(value.Type(), encoded, &format)
	return encoded, format, nil
}

// encodeWhole encodes the data, unless the dialect would lose a part of it.
func (d dialect) encodeWhole(value reflect.Value) (bson.RawValue, error) {
	document, err := d.withWireFormat(value.Type()).encode(value.Interface())
	if err != nil {
		return bson.RawValue{}, fmt.Errorf("data%s: %w", d.pathOf(err, value), err)
	}
	if lost := d.checkRoundTrip(value, document); lost != nil {
		return bson.RawValue{}, lost
	}
	return document.LookupErr("data")
}

// Decode converts the stored data of an event to a T. Null and absent data are the zero value.
// It fails if the T would get another value than was meant, or nothing of the data. A struct{}
// ignores any data.
func Decode[T any](c Codec, stored any, format Format) (data T, err error) {
	if _, ignores := any(data).(struct{}); ignores || stored == nil {
		return data, nil
	}
	document, err := bson.Marshal(bson.D{{Key: "data", Value: stored}})
	if err != nil {
		return data, err
	}
	data, used, err := decodeStored[T](c, document, format)
	if err == nil {
		err = used.checkFit(reflect.TypeFor[T](), bson.Raw(document).Lookup("data"), format)
	}
	if err == nil && !c.keepsBSONTypes && declarationOf(reflect.TypeFor[T]()).hasAny {
		c.reader.useGoTypes(reflect.ValueOf(&data).Elem())
	}
	return data, err
}

// decodeStored decodes with the dialect that fits the format, and returns that dialect. An any gets
// BSON's types. It fails if a codec would change a value that was written without one.
func decodeStored[T any](c Codec, document bson.Raw, format Format) (data T, used dialect, err error) {
	if format.hasWireFormat() || (format.Encoding == Default && format.Registry == nil) {
		used = dialect{JSONTags: format.Encoding == ProtobufJSONTags}
		data, err = decode[T](used, document)
		return data, used, err
	}
	standard := dialect{JSONTags: format.Encoding == ClientJSONTags, Decoder: c.reader.Decoder}
	sameTags := standard.JSONTags == c.reader.JSONTags
	hadRegistry := format.Registry == nil || *format.Registry // release 0.4 took it to be like the consumer
	switch {
	case c.reader.Registry == nil, format.Registry == nil && !sameTags:
		data, err = decode[T](standard, document)
		return data, standard, err
	case hadRegistry && sameTags:
		data, err = decode[T](c.reader, document)
	default:
		var usedCodecs bool
		data, usedCodecs, err = decodeMismatched[T](c.reader, standard, document, hadRegistry)
		if !usedCodecs {
			return data, standard, err
		}
	}
	if err != nil {
		return data, c.reader, err
	}
	return data, c.reader, c.reader.checkDrift(data, document.Lookup("data"), format)
}

// dialect is a registry with its options: see store.Codec.
type dialect struct {
	Registry *bson.Registry
	JSONTags bool
	Encoder  func(*bson.Encoder)
	Decoder  func(*bson.Decoder)

	wired *sync.Map // what withWireFormat has made of Registry, by typeKey
}

func (d dialect) registry() *bson.Registry { return cmp.Or(d.Registry, standardRegistry[d.JSONTags]) }

// encode returns a document with the field "data".
func (d dialect) encode(data any) (bson.Raw, error) {
	var buffer bytes.Buffer
	encoder := bson.NewEncoder(bson.NewDocumentWriter(&buffer))
	encoder.SetRegistry(d.registry())
	if d.JSONTags {
		encoder.UseJSONStructTags()
	}
	if d.Encoder != nil {
		d.Encoder(encoder)
	}
	type envelope bson.D // which the registry's codec for a bson.D does not get
	err := encoder.Encode(envelope{{Key: "data", Value: data}})
	return buffer.Bytes(), err
}

func decode[T any](d dialect, document bson.Raw) (data T, err error) {
	var decoded struct {
		Data T `bson:"data"`
	}
	err = d.withWireFormat(reflect.TypeFor[T]()).decodeInto(&decoded, document)
	return decoded.Data, err
}

func (d dialect) decodeInto(target any, document bson.Raw) error {
	decoder := bson.NewDecoder(bson.NewDocumentReader(bytes.NewReader(document)))
	decoder.SetRegistry(d.registry())
	if d.JSONTags {
		decoder.UseJSONStructTags()
	}
	if d.Decoder != nil {
		d.Decoder(decoder)
	}
	return decoder.Decode(target)
}
