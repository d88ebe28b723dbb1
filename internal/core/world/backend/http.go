package backend

import (
	"fmt"
	"time"
)

// HTTPFailure is what a fault makes of the response of an outside API.
type HTTPFailure struct {
	Status     int // replaces the response, unless it is Truncated
	RetryAfter time.Duration
	Truncated  bool // the connection ends in the middle of the body
}

func (f HTTPFailure) Error() string {
	if f.Truncated {
		return "the body is cut short"
	}
	return fmt.Sprint("status ", f.Status)
}
