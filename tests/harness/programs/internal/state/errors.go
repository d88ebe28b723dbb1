package state

import "errors"

// ErrStarting is set to nil by another package, once the program is ready.
var ErrStarting = errors.New("still starting")

// Problems collects what has gone wrong.
var Problems = &List{}

// List is an error that changes.
type List struct{ all []error }

func (l *List) Error() string { return errors.Join(l.all...).Error() }

// Add returns the new length.
func (l *List) Add(err error) int {
	l.all = append(l.all, err)
	return len(l.all)
}
