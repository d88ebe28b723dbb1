package world

import (
	"cmp"
	"container/heap"
	"time"
)

// timer calls fire at a virtual time. Equal times fire in the order in which the timers were set.
type timer struct {
	at       time.Duration
	sequence int
	fire     func()
	task     *Task // or: the task to make ready
	index    int   // in the heap
}

func (t *timer) compare(other *timer) int {
	return cmp.Or(cmp.Compare(t.at, other.at), cmp.Compare(t.sequence, other.sequence))
}

type timerHeap []*timer

func (h timerHeap) Len() int           { return len(h) }
func (h timerHeap) Less(i, j int) bool { return h[i].compare(h[j]) < 0 }
func (h timerHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].index, h[j].index = i, j
}
func (h *timerHeap) Push(x any) {
	t := x.(*timer)
	t.index = len(*h)
	*h = append(*h, t)
}
func (h *timerHeap) Pop() any {
	last := len(*h) - 1
	t := (*h)[last]
	(*h)[last] = nil
	*h = (*h)[:last]
	t.index = -1
	return t
}

// After sets a timer of the world itself.
func (w *World) After(wait time.Duration, fire func()) *timer {
	return w.setTimer(wait, &timer{fire: fire})
}

// Every calls fire periodically. That does not keep the run from ending.
func (w *World) Every(interval time.Duration, fire func()) {
	w.setTimer(interval, &timer{fire: func() {
		fire()
		w.Every(interval, fire)
	}})
}

func (w *World) setTimer(wait time.Duration, t *timer) *timer {
	w.timerSeq++
	t.at, t.sequence = w.now+max(0, wait), w.timerSeq
	heap.Push(&w.timers, t)
	return t
}

func (w *World) CancelTimer(t *timer) {
	if t != nil && t.index >= 0 && t.index < len(w.timers) && w.timers[t.index] == t {
		heap.Remove(&w.timers, t.index)
	}
}

// advance moves the clock to the next timer and fires all that are due then.
func (w *World) advance() {
	at := w.advanceBubble(w.timers[0].at)
	span := at - w.now
	if span > 0 {
		w.now, w.lastAdvanceStep = at, w.step
	}
	w.recordAdvance(span)
	for len(w.timers) > 0 && w.timers[0].at <= at {
		t := heap.Pop(&w.timers).(*timer)
		if t.task != nil {
			t.task.timedOut = true
			w.MakeReady(t.task)
		} else {
			t.fire()
		}
	}
}
