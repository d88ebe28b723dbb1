// Package typecache stands for a codec that describes each type once.
package typecache

import "sync"

var (
	filling sync.Mutex
	known   sync.Map
)

// Describe takes a lock only the first time that it sees a name.
func Describe(name string) {
	if _, cached := known.Load(name); !cached {
		for range 8 { // fields
			filling.Lock()
			known.Store(name, true)
			filling.Unlock()
		}
	}
}
