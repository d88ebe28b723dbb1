// Package jitter draws from generators in package variables, without a lock. It is not a test
// file, because -race excuses a test's own records.
package jitter

import (
	oldrand "math/rand"
	"math/rand/v2"
)

var (
	v1 = oldrand.New(oldrand.NewSource(1))
	v2 = rand.New(rand.NewPCG(1, 2))
)

// DrawV1 uses a generator of math/rand.
func DrawV1() { v1.Int63() }

// DrawV2 uses a generator of math/rand/v2.
func DrawV2() { v2.Int64() }
