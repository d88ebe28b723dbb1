package leaks

import (
	"testing"

	"go.uber.org/goleak"

	"example.com/runners/count"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestNothing(*testing.T) {}

func TestLeaks(t *testing.T) {
	if count.Jobs() == 0 {
		go func() { select {} }()
	}
}
