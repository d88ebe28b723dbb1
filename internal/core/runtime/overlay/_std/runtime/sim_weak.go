package runtime

// Weak pointers. No seed decides when the garbage collector runs, so a simulation keeps their
// objects alive until it ends or calls GC.

import "unsafe"

// simWeak is an element of a world's list.
type simWeak struct {
	handle, object unsafe.Pointer
	next           *simWeak
}

func simKeepWeak(handle, object unsafe.Pointer) unsafe.Pointer {
	if w := simOf(getg()); w != nil {
		w.weak = &simWeak{handle, object, w.weak}
	}
	return handle
}

// weaken lets the next collection take the objects.
func (w *simWorld) weaken() {
	for e := w.weak; e != nil; e = e.next {
		e.object = nil
	}
}

// strengthen keeps those that have survived it.
func (w *simWorld) strengthen() {
	for link := &w.weak; *link != nil; {
		e := *link
		if e.object = internal_weak_runtime_makeStrongFromWeak(e.handle); e.object != nil {
			link = &e.next
		} else {
			*link = e.next
		}
	}
}
