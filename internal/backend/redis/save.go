package redis

import (
	"errors"

	"github.com/fencepost-sim/fencepost/internal/core/world/backend"
)

// Save implements backend.Saver.
func (s *Store) Save() (backend.Restore, error) {
	restore, err := s.server.Save()
	return func(to backend.Store) error {
		if store, is := to.(*Store); is {
			return restore(store.server)
		}
		return errors.New("the prepared server is a Redis, but this one is not")
	}, err
}
