// Package set has a type whose methods another package calls on its variables.
package set

import "slices"

// Set has texts.
type Set struct{ items []string }

// Add writes to its receiver.
func (s *Set) Add(item string) { s.items = append(s.items, item) }

// Has does not.
func (s *Set) Has(item string) bool { return slices.Contains(s.items, item) }
