package chaos

// The private Redis and PostgreSQL of a table.

import (
	"errors"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/chaos/player"
	"github.com/fencepost-sim/fencepost/internal/chaos/rig"
	"github.com/fencepost-sim/fencepost/internal/chaos/stores"
)

// openStores prepares the servers that a service asks for. They must be closed.
func openStores(s *player.Service) (all []rig.Store, err error) {
	for _, wanted := range []struct {
		variables []string
		open      func() (stores.Kind, error)
	}{{s.RedisVariables, stores.Redis}, {s.PostgresVariables, stores.Postgres}} {
		if len(wanted.variables) == 0 {
			continue
		}
		kind, err := wanted.open()
		if err != nil {
			return nil, errors.Join(err, closeStores(all))
		}
		all = append(all, rig.Store{Kind: kind, Variables: wanted.variables})
	}
	return all, nil
}

func closeStores(all []rig.Store) (err error) {
	for _, store := range all {
		err = errors.Join(err, store.Close())
	}
	return err
}

// describeStores names the servers of a table. Beside another, MongoDB is named only if the user
// has.
func (t *Table) describeStores(all []rig.Store, mongo string) string {
	var names []string
	for _, store := range all {
		names = append(names, "a private "+store.Name())
	}
	if len(all) == 0 || t.MongoDB != "model" || t.Service.URIVariable != "" {
		names = append(names, mongo)
	}
	return strings.Join(names, " and ")
}
