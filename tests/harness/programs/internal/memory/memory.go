// Package memory has package variables that are written only through a pointer.
package memory

import (
	"container/list"
	"sync"

	"github.com/fencepost-sim/fencepost/tests/harness/programs/internal/memory/set"
)

type counter struct {
	mutex sync.Mutex
	n     int
}

func (c *counter) raise() {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	c.n++
}

func (c *counter) value() int {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	return c.n
}

func reset(c *counter) { c.n = 0 }

var (
	byMethod    = &counter{}
	byArgument  counter
	byCopy      = map[string]int{}
	byGetter    = &counter{}
	byLibrary   = list.New()
	byPackage   = new(set.Set)
	byInterface = interface{ raise() }(&counter{})

	onlyRead   = &counter{}
	onlyAsked  = new(set.Set)
	onlyCopied = &struct{ n int }{}
)

func get() *counter { return byGetter }

// Write changes each variable whose name begins with "by".
func Write() {
	byMethod.raise()
	reset(&byArgument)
	own := byCopy
	own["a"] = 1
	get().raise()
	byLibrary.PushBack(1)
	byPackage.Add("a")
	byInterface.raise()
}

// Read changes none.
func Read() (int, bool) {
	own := *onlyCopied
	own.n += onlyRead.value()
	return own.n, onlyAsked.Has("a")
}
