package simos

import (
	"crypto/pbkdf2"
	"crypto/sha256"
	"hash"
	"runtime"
	"testing"
)

func TestSampleKnowsAPasswordHash(t *testing.T) {
	here := func() Sample {
		stack := make([]uintptr, 32)
		return Sample{stack: stack[:runtime.Callers(1, stack)]}
	}
	var inside Sample
	newHash := func() hash.Hash {
		inside = here()
		return sha256.New()
	}
	if _, err := pbkdf2.Key(newHash, "secret", make([]byte, 16), 1, 32); err != nil {
		t.Fatal(err)
	}
	if !inside.HashesPassword() || here().HashesPassword() {
		t.Error(inside.Stack())
	}
}
