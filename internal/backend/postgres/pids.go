package postgres

// The process IDs of a run. pg_backend_pid() has to return the real one, which pg_locks, the
// pg_stat views and pg_terminate_backend know, so only a listing of the state can replace it.

import (
	"maps"
	"slices"
	"strings"
)

func readsPID(sql string) bool { return strings.Contains(strings.ToLower(sql), "pg_backend_pid") }

// exposedPIDs returns the real process IDs of the run's sessions so far. It returns none unless
// the schema or a statement has mentioned pg_backend_pid.
func (s *store) exposedPIDs() []uint32 {
	if !s.readsPID {
		return nil
	}
	return slices.Sorted(maps.Keys(s.ids))
}
