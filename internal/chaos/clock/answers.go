package clock

// A long skip passes both the timeout of a blocking read and that of its client, which is a little
// longer. The client must find its answer when it wakes up.

import "time"

type answer struct {
	at    time.Time
	give  func()
	timer *time.Timer
}

// AnswerAt calls give at a time, and does not shorten a skip. If one passes that time, give runs
// before the waits of the processes end. It must not block, or call the clock. stop reports false
// if give has run.
func (c *Clock) AnswerAt(at time.Time, give func()) (stop func() bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	a := &answer{at: at, give: give}
	a.timer = time.AfterFunc(at.Sub(c.Now()), func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.giveDueAnswers()
	})
	if c.answers == nil {
		c.answers = map[*answer]struct{}{}
	}
	c.answers[a] = struct{}{}
	return func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		_, isPending := c.answers[a]
		delete(c.answers, a)
		a.timer.Stop()
		return isPending
	}
}

// giveDueAnswers needs the lock.
func (c *Clock) giveDueAnswers() {
	for a := range c.answers {
		if left := a.at.Sub(c.Now()); left > 0 {
			a.timer.Reset(left)
			continue
		}
		delete(c.answers, a)
		a.give()
	}
}
