package rsa

import (
	"crypto/internal/fips140/rsa"
	"crypto/internal/rand"
	"internal/byteorder"
	"io"
	"runtime"
)

// simGenerateKey draws only a seed from the default reader, and takes the key of that seed from the
// cache. Any other reader is the program's, which may count on the bytes that are read.
func simGenerateKey(random io.Reader, bits int) (*rsa.PrivateKey, error) {
	if !runtime.SimCaches() || !rand.IsDefaultReader(random) {
		return rsa.GenerateKey(random, bits)
	}
	seed := make([]byte, 8)
	_, err := io.ReadFull(random, seed)
	if err != nil {
		return nil, err
	}
	cached := runtime.SimCachedKey("rsa", bits, byteorder.LEUint64(seed), func() any {
		var key *rsa.PrivateKey
		key, err = rsa.GenerateKey(random, bits)
		if err != nil {
			return nil
		}
		return key
	})
	key, _ := cached.(*rsa.PrivateKey) // nil after an error
	return key, err
}
