// Package sleepy has a test that sleeps in place of waiting, so it fails on a slow machine.
package sleepy

import (
	"sync/atomic"
	"testing"
	"time"
)

func TestSaveInBackground(t *testing.T) {
	var saved atomic.Bool
	go func() {
		saved.Store(true)
	}()
	time.Sleep(50 * time.Millisecond)
	if !saved.Load() {
		t.Error("not saved")
	}
}
