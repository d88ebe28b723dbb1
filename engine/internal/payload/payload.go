// Package payload converts the data of events to and from BSON, as the user's client does.
//
// An event records its [Format], so that consumers read it as it was written, or refuse it. Events
// without one use the defaults of package bson. That includes all events from releases up to
// 0182653d and from the legacy Pulse library.
package payload

import (
	"bytes"
	"cmp"
	"reflect"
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
)

// A registry caches the field names of each struct, whichever tags they came from. So one registry
// must never be used both with and without JSON tags.
var standardRegistry = map[bool]*bson.Registry{false: bson.NewRegistry(), true: bson.NewRegistry()}

// Format is how an event's data was encoded.
type Format struct {
	Encoding Encoding
	// Codecs are the paths in the data at which a registered encoder has written, in sorted order.
	// It is never nil beside an Encoding, except in the events of release 8f79ceb7.
	Codecs []string
}

// Codec encodes and decodes the data of events. It is safe for concurrent use.
type Codec struct {
	client  store.Codec
	surveys *sync.Map       // surveyed → *survey
	report  func(Unapplied) // or nil
}

// New returns the codec for a client.
func New(client store.Codec) Codec { return Codec{client: client, surveys: &sync.Map{}} }

func (c Codec) registry(jsonTags bool) *bson.Registry {
	if jsonTags != c.client.JSONTags {
		return standardRegistry[jsonTags]
	}
	return cmp.Or(c.client.Registry, standardRegistry[jsonTags])
}

// Encode returns data as BSON. It refuses a value whose content BSON would drop.
func (c Codec) Encode(data any) (bson.RawValue, Format, error) {
	var buffer bytes.Buffer
	registry := c.registry(c.client.JSONTags)
	encoder := bson.NewEncoder(bson.NewDocumentWriter(&buffer))
	encoder.SetRegistry(registry)
	if c.client.JSONTags {
		encoder.UseJSONStructTags()
	}
	if c.client.Encoder != nil {
		c.client.Encoder(encoder)
	}
	if err := encoder.Encode(bson.D{{Key: "data", Value: data}}); err != nil {
		return bson.RawValue{}, Format{}, err
	}
	if lost := (lossFinder{registry, c.client.JSONTags}).find(reflect.ValueOf(data)); lost != nil {
		return bson.RawValue{}, Format{}, lost
	}
	encoded, err := bson.Raw(buffer.Bytes()).LookupErr("data")
	return encoded, c.formatOf(reflect.ValueOf(data)), err
}

// formatOf labels data by what the codec does to it. A registry that changes nothing gets the
// default encoding: release 8f79ceb7 reads only that field, and would apply its own registry.
func (c Codec) formatOf(data reflect.Value) Format {
	hasOptions := c.client.JSONTags || c.client.Encoder != nil || c.client.Decoder != nil
	if c.client.Registry == nil && !hasOptions {
		return Format{}
	}
	found := lister{Codec: c, dialect: c.own(), paths: map[string]bool{}}
	if c.client.Registry != nil {
		found.walk(data, newTrail())
	}
	format := Format{Codecs: found.list()}
	switch {
	case c.client.JSONTags:
		format.Encoding = ClientJSONTags
	case hasOptions || len(format.Codecs) > 0 || found.decoded:
		format.Encoding = Client
	}
	return format
}

// Decode converts the stored data of an event to a T. Null and absent data are the zero value. It
// fails unless a registry of the client has codecs exactly where the publisher's had.
func Decode[T any](c Codec, stored any, format Format) (data T, err error) {
	if stored == nil {
		return data, nil
	}
	document, err := bson.Marshal(bson.D{{Key: "data", Value: stored}})
	switch {
	case err != nil:
		return data, err
	case format.Codecs != nil:
		return decode[T](c, document, format)
	case format.Encoding != Default:
		return decodeUnlisted[T](c, document, format.Encoding)
	}
	err = bson.Raw(document).Lookup("data").Unmarshal(&data)
	return data, err
}

// decode reads the field "data" of the document.
func decode[T any](c Codec, document bson.Raw, format Format) (data T, err error) {
	dialects, err := c.dialectsFor(reflect.TypeFor[T](), document.Lookup(root), format)
	for _, d := range dialects {
		if data, err = decodeAs[T](c, document, d); err == nil {
			c.reportUnapplied(reflect.TypeFor[T](), document, format, d)
			break
		}
	}
	return data, err
}

func decodeAs[T any](c Codec, document bson.Raw, d dialect) (data T, err error) {
	decoder := bson.NewDecoder(bson.NewDocumentReader(bytes.NewReader(document)))
	decoder.SetRegistry(d.registry)
	if d.jsonTags {
		decoder.UseJSONStructTags()
	}
	if c.client.Decoder != nil {
		c.client.Decoder(decoder)
	}
	var decoded struct {
		Data T `bson:"data"`
	}
	err = decoder.Decode(&decoded)
	return decoded.Data, err
}
