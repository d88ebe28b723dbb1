// Package coroutine runs the cooperatively scheduled tasks of simulated worlds. Tasks are many and
// short, so coroutines are pooled and keep the stack that they have already grown.
package coroutine

import "iter"

// Coroutine runs one function at a time. The function can yield and be resumed.
type Coroutine struct {
	pool   *Pool
	run    func() // nil between two functions
	exited bool   // the function called runtime.Goexit
	next   func() (struct{}, bool)
	stop   func()
	yield  func(struct{}) bool
}

func (p *Pool) create() *Coroutine {
	c := &Coroutine{pool: p}
	c.next, c.stop = iter.Pull(func(yield func(struct{}) bool) {
		growStack()
		c.yield = yield
		defer c.exit()
		for more := true; more; more = yield(struct{}{}) {
			c.run()
			c.run = nil
		}
	})
	return c
}

// exit yields if the function called runtime.Goexit, as t.FailNow does. Otherwise iter.Pull would
// propagate the exit to the goroutine that resumed it.
func (c *Coroutine) exit() {
	if value := recover(); value != nil {
		panic(value)
	}
	if c.run != nil {
		c.run, c.exited = nil, true
		c.yield(struct{}{})
	}
}

// Resume runs the function until it yields, returns or calls runtime.Goexit. Once the function has
// finished, the caller must not use the coroutine again.
func (c *Coroutine) Resume() {
	switch c.next(); {
	case c.exited:
		c.end()
	case c.run == nil:
		c.pool.put(c)
	}
}

// end completes a runtime.Goexit. It propagates to the caller of stop, hence the extra goroutine.
func (c *Coroutine) end() {
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		c.stop()
	}()
	<-ended
}

// Yield suspends the coroutine. Only the function that it runs may call Yield.
func (c *Coroutine) Yield() { c.yield(struct{}{}) }
