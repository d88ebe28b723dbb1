package store

import "go.mongodb.org/mongo-driver/v2/bson"

// Codec is how a client converts Go values to and from BSON. The engine uses it for the data of
// events, and for nothing else. The zero value is the default of package bson.
type Codec struct {
	Registry *bson.Registry // nil for the default
	JSONTags bool           // fields without a bson tag use their json tag
	// Encoder and Decoder apply the client's other options. Each is nil if there are none.
	Encoder func(*bson.Encoder)
	Decoder func(*bson.Decoder)
}

// WithCodec is a Store whose client has a Codec. A Store that wraps another one implements it with
// [CodecOf].
type WithCodec interface {
	Store
	Codec() (Codec, error)
}

// CodecOf returns the codec of the store, or the default if it has none.
func CodecOf(s Store) (Codec, error) {
	if with, ok := s.(WithCodec); ok {
		return with.Codec()
	}
	return Codec{}, nil
}
