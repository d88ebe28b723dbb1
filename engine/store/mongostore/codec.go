package mongostore

import (
	"errors"
	"fmt"
	"reflect"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/engine/store"
)

var _ store.WithCodec = (*Store)(nil)

// Codec returns the registry and BSON options of the database that New was given. It fails with a
// version of the driver that keeps them elsewhere, rather than encode events in another way.
func (s *Store) Codec() (store.Codec, error) {
	registry, err1 := privateField[bson.Registry](s.original, "registry")
	standard, err2 := privateField[bson.Registry](mongo.NewSingleResultFromDocument(bson.D{}, nil, nil), "reg")
	o, err3 := privateField[options.BSONOptions](s.original, "bsonOpts")
	if err := errors.Join(err1, err2, err3); err != nil {
		return store.Codec{}, fmt.Errorf("mongostore: unsupported version of the driver: %w", err)
	}
	var codec store.Codec
	if registry != standard {
		codec.Registry = registry
	}
	if o == nil {
		return codec, nil
	}
	codec.JSONTags = o.UseJSONStructTags
	codec.Encoder = applyAll([]setting[bson.Encoder]{
		{o.ErrorOnInlineDuplicates, (*bson.Encoder).ErrorOnInlineDuplicates},
		{o.IntMinSize, (*bson.Encoder).IntMinSize},
		{o.NilByteSliceAsEmpty, (*bson.Encoder).NilByteSliceAsEmpty},
		{o.NilMapAsEmpty, (*bson.Encoder).NilMapAsEmpty},
		{o.NilSliceAsEmpty, (*bson.Encoder).NilSliceAsEmpty},
		{o.OmitEmpty, (*bson.Encoder).OmitEmpty},
		{o.OmitZeroStruct, (*bson.Encoder).OmitZeroStruct},
		{o.StringifyMapKeysWithFmt, (*bson.Encoder).StringifyMapKeysWithFmt},
	})
	codec.Decoder = applyAll([]setting[bson.Decoder]{
		{o.AllowTruncatingDoubles, (*bson.Decoder).AllowTruncatingDoubles},
		{o.BinaryAsSlice, (*bson.Decoder).BinaryAsSlice},
		{o.DefaultDocumentM, (*bson.Decoder).DefaultDocumentM},
		defaultDocumentMap(o),
		{o.ObjectIDAsHexString, (*bson.Decoder).ObjectIDAsHexString},
		{o.UseLocalTimeZone, (*bson.Decoder).UseLocalTimeZone},
		{o.ZeroMaps, (*bson.Decoder).ZeroMaps},
		{o.ZeroStructs, (*bson.Decoder).ZeroStructs},
	})
	return codec, nil
}

// privateField reads a driver's field that holds a pointer, directly or in an interface.
// The driver has no accessors for a database's registry and options, or a client's topology.
func privateField[F, S any](owner *S, name string) (*F, error) {
	field := reflect.ValueOf(owner).Elem().FieldByName(name)
	if field.Kind() == reflect.Interface {
		field = field.Elem()
	}
	if !field.IsValid() || field.Type() != reflect.TypeFor[*F]() {
		return nil, fmt.Errorf("%T has no field %s of type %v", owner, name, reflect.TypeFor[*F]())
	}
	return (*F)(field.UnsafePointer()), nil
}

type setting[T any] struct {
	on    bool
	apply func(*T)
}

// defaultDocumentMap looks up an option that the driver has had since version 2.5.
func defaultDocumentMap(o *options.BSONOptions) setting[bson.Decoder] {
	field := reflect.ValueOf(o).Elem().FieldByName("DefaultDocumentMap")
	return setting[bson.Decoder]{field.IsValid() && field.Bool(), func(d *bson.Decoder) {
		any(d).(interface{ DefaultDocumentMap() }).DefaultDocumentMap()
	}}
}

// applyAll returns a function that applies the settings that are on, or nil if none is.
func applyAll[T any](settings []setting[T]) func(*T) {
	var on []func(*T)
	for _, s := range settings {
		if s.on {
			on = append(on, s.apply)
		}
	}
	if on == nil {
		return nil
	}
	return func(target *T) {
		for _, apply := range on {
			apply(target)
		}
	}
}
