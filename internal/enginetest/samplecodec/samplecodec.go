// Package samplecodec has BSON registries such as applications have, for workloads and tests. Each
// call returns a new one, since a registry must not be used both with and without JSON tags.
package samplecodec

import (
	"math/big"
	"reflect"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
)

// Milliseconds stores a time.Duration as milliseconds. The default codec reads that without an
// error, as nanoseconds.
func Milliseconds() *bson.Registry {
	return Convert(bson.NewRegistry(), time.Duration.Milliseconds, func(n int64) time.Duration { return time.Duration(n) * time.Millisecond })
}

// BigInts stores a *big.Int as text. The default codec can neither store nor read one.
func BigInts() *bson.Registry {
	return Convert(bson.NewRegistry(), (*big.Int).String, func(text string) *big.Int {
		n, _ := new(big.Int).SetString(text, 10)
		return n
	})
}

// Convert registers a codec that stores a T as an S, and returns the registry.
func Convert[T, S any](registry *bson.Registry, store func(T) S, load func(S) T) *bson.Registry {
	t := reflect.TypeFor[T]()
	encoder, _ := registry.LookupEncoder(reflect.TypeFor[S]())
	decoder, _ := registry.LookupDecoder(reflect.TypeFor[S]())
	registry.RegisterTypeEncoder(t, bson.ValueEncoderFunc(func(c bson.EncodeContext, w bson.ValueWriter, v reflect.Value) error {
		return encoder.EncodeValue(c, w, reflect.ValueOf(store(v.Interface().(T))))
	}))
	registry.RegisterTypeDecoder(t, bson.ValueDecoderFunc(func(c bson.DecodeContext, r bson.ValueReader, v reflect.Value) error {
		var stored S
		err := decoder.DecodeValue(c, r, reflect.ValueOf(&stored).Elem())
		v.Set(reflect.ValueOf(load(stored)))
		return err
	}))
	return registry
}
