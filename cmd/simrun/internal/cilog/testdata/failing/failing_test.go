// Package failing has a test for each way to fail. The tests of package cilog read its real output.
package failing

import (
	"testing"
	"time"
)

func TestPasses(t *testing.T) { t.Log("all is well") }

func TestAssertion(t *testing.T) {
	t.Log("connecting")
	t.Errorf("got %d jobs, want 3", 2)
}

func TestTable(t *testing.T) {
	for _, name := range []string{"small input", "large input"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if name == "large input" {
				t.Error("the queue is full")
			}
		})
	}
}

func TestPanic(*testing.T) {
	var counts map[string]int
	counts["a"]++
}

func TestHang(*testing.T) { time.Sleep(time.Hour) }
