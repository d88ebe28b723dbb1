package maps

import (
	"internal/abi"
	_ "unsafe" // for go:linkname
)

// simOffset is the runtime's simMapOffset.
//
//go:linkname simOffset
func simOffset(typ *abi.MapType, entries uint64) uint64
