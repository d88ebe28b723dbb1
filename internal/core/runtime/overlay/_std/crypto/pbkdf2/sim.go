package pbkdf2

import (
	"hash"
	"runtime"
)

type simDerive = func(h func() hash.Hash, password string, salt []byte, iter, keyLength int) ([]byte, error)

// simKey identifies the hash function by its digest of no data.
func simKey(derive simDerive, h func() hash.Hash, password string, salt []byte, iter, keyLength int) (key []byte, err error) {
	if !runtime.SimCaches() || iter < runtime.SimCostlyIterations {
		return derive(h, password, salt, iter, keyLength)
	}
	key = runtime.SimCached("pbkdf2", []int{iter, keyLength}, [][]byte{[]byte(password), salt, h().Sum(nil)}, func() []byte {
		key, err = derive(h, password, salt, iter, keyLength)
		return key
	})
	return key, err
}
