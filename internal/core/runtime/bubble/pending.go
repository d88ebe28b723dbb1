package bubble

import (
	"slices"
	"sync"
)

// Pending is a list that user goroutines add to, and the scheduler takes from. Without the
// deterministic runtime those goroutines run in parallel.
type Pending[T comparable] struct {
	mutex sync.Mutex
	items []T
}

// Add appends an item.
func (p *Pending[T]) Add(item T) {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	p.items = append(p.items, item)
}

// List returns a copy of the items.
func (p *Pending[T]) List() []T {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	return slices.Clone(p.items)
}

// Remove removes an item, and reports whether it was there.
func (p *Pending[T]) Remove(item T) bool {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	i := slices.Index(p.items, item)
	if i >= 0 {
		p.items = slices.Delete(p.items, i, i+1)
	}
	return i >= 0
}
