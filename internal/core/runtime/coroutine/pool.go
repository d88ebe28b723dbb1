package coroutine

import (
	"sync"
	"time"
)

// Pool keeps idle coroutines for the next tasks. The zero value is ready for use, by any number of
// worlds at once.
type Pool struct {
	mutex sync.Mutex
	idle  []*Coroutine
	keep  time.Duration // how long idle coroutines outlive the last world
	timer *time.Timer
}

// Shared serves all worlds outside a testing/synctest bubble. Goroutines cannot enter or leave a
// bubble, so a world inside one needs its own pool.
var Shared = &Pool{keep: 50 * time.Millisecond}

// maxIdle bounds what a world with very many tasks leaves behind.
const maxIdle = 256

// Start returns a coroutine for the function. It begins with the first Resume.
func (p *Pool) Start(run func()) *Coroutine {
	c := p.take()
	if c == nil {
		c = p.create()
	}
	c.run = run
	return c
}

func (p *Pool) take() (c *Coroutine) {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	if last := len(p.idle) - 1; last >= 0 {
		c, p.idle = p.idle[last], p.idle[:last]
	}
	return c
}

func (p *Pool) put(c *Coroutine) {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	if len(p.idle) < maxIdle {
		p.idle = append(p.idle, c)
		return
	}
	c.stop()
}

// WorldEnded stops the idle coroutines. The shared pool first waits briefly for another world.
func (p *Pool) WorldEnded() {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	switch {
	case p.keep == 0:
		p.stopIdle()
	case p.timer == nil:
		p.timer = time.AfterFunc(p.keep, func() {
			p.mutex.Lock()
			defer p.mutex.Unlock()
			p.stopIdle()
		})
	default:
		p.timer.Reset(p.keep)
	}
}

func (p *Pool) stopIdle() {
	for _, c := range p.idle {
		c.stop()
	}
	p.idle = nil
}
