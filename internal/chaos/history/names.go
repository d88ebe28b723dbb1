package history

import (
	"maps"
	"slices"
	"sync"
)

// Names is a set that runs side by side can share. The zero value is empty.
type Names struct {
	mu  sync.Mutex
	all map[string]bool
}

// Add adds some names.
func (n *Names) Add(names ...string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.all == nil {
		n.all = map[string]bool{}
	}
	for _, name := range names {
		n.all[name] = true
	}
}

// Has reports whether a name was added.
func (n *Names) Has(name string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.all[name]
}

// Sorted returns all names.
func (n *Names) Sorted() []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Sorted(maps.Keys(n.all))
}
