// Package storetest has a helper, and is named as httptest is.
package storetest

import "time"

// Await panics if the channel is not closed in time.
func Await(done chan struct{}, limit time.Duration) {
	select {
	case <-done:
	case <-time.After(limit):
		panic("it is not done")
	}
}
