// Package payload converts the data of events to and from BSON, as the user's client does.
//
// An event records its [Encoding], so that consumers read it as it was written. Events without one
// use the defaults of package bson. That includes all events from earlier releases and from the
// legacy Pulse library.
package payload

import (
	"bytes"
	"cmp"
	"reflect"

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

// Codec encodes and decodes the data of events. It is safe for concurrent use.
type Codec struct{ client store.Codec }

// New returns the codec for a client.
func New(client store.Codec) Codec { return Codec{client} }

// Encoding is what events that this codec encodes must record.
func (c Codec) Encoding() Encoding {
	switch {
	case c.client.JSONTags:
		return ClientJSONTags
	case c.client.Registry != nil || c.client.Encoder != nil || c.client.Decoder != nil:
		return Client
	}
	return Default
}

func (c Codec) registry(jsonTags bool) *bson.Registry {
	if jsonTags != c.client.JSONTags {
		return standardRegistry[jsonTags]
	}
	return cmp.Or(c.client.Registry, standardRegistry[jsonTags])
}

// Encode returns data as BSON. It refuses a value whose content BSON would drop.
func (c Codec) Encode(data any) (bson.RawValue, error) {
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
		return bson.RawValue{}, err
	}
	if lost := (lossFinder{registry, c.client.JSONTags}).find(reflect.ValueOf(data)); lost != nil {
		return bson.RawValue{}, lost
	}
	return bson.Raw(buffer.Bytes()).LookupErr("data")
}

// Decode converts the stored data of an event to a T. Null and absent data are the zero value.
func Decode[T any](c Codec, stored any, encoding Encoding) (data T, err error) {
	if stored == nil {
		return data, nil
	}
	document, err := bson.Marshal(bson.D{{Key: "data", Value: stored}})
	if err != nil {
		return data, err
	}
	if encoding == Default {
		err = bson.Raw(document).Lookup("data").Unmarshal(&data)
		return data, err
	}
	decoder := bson.NewDecoder(bson.NewDocumentReader(bytes.NewReader(document)))
	decoder.SetRegistry(c.registry(encoding == ClientJSONTags))
	if encoding == ClientJSONTags {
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
