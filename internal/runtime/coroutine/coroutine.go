// Package coroutine runs the tasks of simulated worlds, which take turns. Worlds need many short
// tasks, so a coroutine whose task has ended runs another: it keeps its stack, which has already
// grown to what tasks need.
package coroutine

import "iter"

// Coroutine runs one function after the other, each in turns.
type Coroutine struct {
	pool   *Pool
	run    func() // nil between two functions
	exited bool   // a function has ended the goroutine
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

// exit ends the turn of a function that has ended its goroutine (runtime.Goexit, as testing's
// FailNow does). Without it, iter.Pull would end the goroutine that resumed the function, too.
func (c *Coroutine) exit() {
	if value := recover(); value != nil {
		panic(value)
	}
	if c.run != nil {
		c.run, c.exited = nil, true
		c.yield(struct{}{})
	}
}

// Resume gives the function a turn, which ends when it yields, returns or ends its goroutine. After
// the last turn, the coroutine belongs to the pool again.
func (c *Coroutine) Resume() {
	switch c.next(); {
	case c.exited:
		c.end()
	case c.run == nil:
		c.pool.put(c)
	}
}

// end lets a goroutine end whose function wanted it to. It takes the one with it that asks for it.
func (c *Coroutine) end() {
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		c.stop()
	}()
	<-ended
}

// Yield ends the turn. Only the function that the coroutine runs may call it.
func (c *Coroutine) Yield() { c.yield(struct{}{}) }
