package simtest

import (
	"maps"
	"slices"
	"sync"
)

// limit is something that a run used, and that is outside the simulation.
type limit struct{ key, text string }

// limits collects those of parallel runs, one for each key.
type limits struct {
	mutex sync.Mutex
	texts map[string]string
}

func (l *limits) add(met []limit) {
	if len(met) == 0 {
		return
	}
	l.mutex.Lock()
	defer l.mutex.Unlock()
	if l.texts == nil {
		l.texts = map[string]string{}
	}
	for _, one := range met {
		if text, known := l.texts[one.key]; !known || one.text < text { // whichever run ends first
			l.texts[one.key] = one.text
		}
	}
}

func (l *limits) list() []string {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	return slices.Sorted(maps.Values(l.texts))
}
