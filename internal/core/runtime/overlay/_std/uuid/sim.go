package uuid

import (
	"runtime"
	"unsafe"
)

// simOwn returns the calling process's copy of a variable of NewV7. The package's own would carry
// the counter of one run into the next, which starts at the same virtual time.
func simOwn(name string, shared *uint64) *uint64 {
	if own := runtime.SimVariable("uuid." + name); own != nil {
		return (*uint64)(unsafe.Pointer(own))
	}
	return shared
}
