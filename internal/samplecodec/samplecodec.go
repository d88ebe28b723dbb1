// Package samplecodec has BSON registries such as applications have, for workloads and tests. Each
// call returns a new one, since a registry must not be used both with and without JSON tags.
package samplecodec

import (
	"fmt"
	"math/big"
	"reflect"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
)

// Milliseconds stores a time.Duration as milliseconds. The default codec reads that without an
// error, as nanoseconds.
func Milliseconds() *bson.Registry {
	return registryOf(
		func(w bson.ValueWriter, d time.Duration) error { return w.WriteInt64(d.Milliseconds()) },
		func(r bson.ValueReader) (time.Duration, error) {
			milliseconds, err := r.ReadInt64()
			return time.Duration(milliseconds) * time.Millisecond, err
		})
}

// BigInts stores a *big.Int as text. The default codec can neither store nor read one.
func BigInts() *bson.Registry {
	return registryOf(
		func(w bson.ValueWriter, n *big.Int) error { return w.WriteString(n.String()) },
		func(r bson.ValueReader) (*big.Int, error) {
			text, err := r.ReadString()
			n, ok := new(big.Int).SetString(text, 10)
			if err == nil && !ok {
				err = fmt.Errorf("%q is not an integer", text)
			}
			return n, err
		})
}

func registryOf[T any](write func(bson.ValueWriter, T) error, read func(bson.ValueReader) (T, error)) *bson.Registry {
	registry, t := bson.NewRegistry(), reflect.TypeFor[T]()
	registry.RegisterTypeEncoder(t, bson.ValueEncoderFunc(func(_ bson.EncodeContext, w bson.ValueWriter, v reflect.Value) error {
		return write(w, v.Interface().(T))
	}))
	registry.RegisterTypeDecoder(t, bson.ValueDecoderFunc(func(_ bson.DecodeContext, r bson.ValueReader, v reflect.Value) error {
		value, err := read(r)
		v.Set(reflect.ValueOf(value))
		return err
	}))
	return registry
}
