package search

import (
	"errors"
	"sync"
	"time"
)

// ErrSpent ends a search whose budget is used up.
var ErrSpent = errors.New("search: the budget is spent")

// Budget counts runs, from any goroutine, and says when to stop. A zero field sets no limit.
type Budget struct {
	Deadline time.Time
	Stop     <-chan struct{}
	// Failures is the number of failing runs that ends the search.
	Failures int
	// AfterFailure is how long the search continues after the first failure, since other invariants
	// may fail too.
	AfterFailure time.Duration
	// Progress is called after each run, by one goroutine at a time.
	Progress func(runs, failures int)

	mutex        sync.Mutex
	runs, failed int
}

// Spend counts a run. It returns ErrSpent if that was the last one.
func (b *Budget) Spend(failed bool) error {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	if b.runs++; failed {
		b.failed++
		soon := time.Now().Add(b.AfterFailure)
		if b.AfterFailure > 0 && (b.Deadline.IsZero() || soon.Before(b.Deadline)) {
			b.Deadline = soon
		}
	}
	if b.Progress != nil {
		b.Progress(b.runs, b.failed)
	}
	if b.Failures > 0 && b.failed >= b.Failures || !b.Deadline.IsZero() && time.Now().After(b.Deadline) {
		return ErrSpent
	}
	select {
	case <-b.Stop:
		return ErrSpent
	default:
		return nil
	}
}

// Completed reports whether a search ran to its end. ErrSpent yields false and no error.
func Completed(err error) (bool, error) {
	if errors.Is(err, ErrSpent) {
		return false, nil
	}
	return err == nil, err
}
