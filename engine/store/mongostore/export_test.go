package mongostore

import (
	"time"

	"github.com/fencepost-sim/fencepost/engine/store"
)

// SetLimit spares a test in real time the two minutes.
func SetLimit(s store.Stream, limit time.Duration) { s.(*stream).limit = limit }

// Limit returns the time after which a command is given up.
func (s *Store) Limit() time.Duration { return s.limit }

// SetLimit is the function SetLimit for commands.
func (s *Store) SetLimit(limit time.Duration) { s.limit = limit }
