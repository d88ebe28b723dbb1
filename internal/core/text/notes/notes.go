// Package notes collects what concurrent runs have to say, so that a report says each thing once.
package notes

import (
	"maps"
	"slices"
	"sync"
)

// Note is a remark of one run. Notes with the same key are about the same thing.
type Note struct{ Key, Text string }

// Of returns the note whose text is its key.
func Of(text string) Note { return Note{Key: text, Text: text} }

// Set keeps one note for each key. It is safe for concurrent use.
type Set struct {
	mutex sync.Mutex
	texts map[string]string
}

// Add keeps the least text of each key.
func (s *Set) Add(met ...Note) {
	if len(met) == 0 {
		return
	}
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if s.texts == nil {
		s.texts = map[string]string{}
	}
	for _, one := range met {
		if text, known := s.texts[one.Key]; !known || one.Text < text { // whichever run ends first
			s.texts[one.Key] = one.Text
		}
	}
}

// List returns the texts, sorted.
func (s *Set) List() []string {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	return slices.Sorted(maps.Values(s.texts))
}
