package checkers_test

import (
	"testing"

	"github.com/fencepost-sim/fencepost/internal/enginetest/searchtest"
)

func TestMain(m *testing.M) { searchtest.Main(m, func() bool { return false }) }
