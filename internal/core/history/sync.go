package history

import (
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/plan/injection"
)

// Sync is a lock, channel or atomic operation in a program's own code.
type Sync struct {
	injection.Visit
	Time time.Duration
}
