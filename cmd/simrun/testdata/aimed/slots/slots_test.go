package slots

import (
	"testing"

	"example.com/limiter"
)

func TestMutex(t *testing.T) {
	if !AfterMutex() {
		t.Error("the job is not done")
	}
}

func TestSlot(t *testing.T) {
	if !AfterSlot(make(limiter.Slot, 1)) {
		t.Error("the job is not done")
	}
}
