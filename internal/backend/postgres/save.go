package postgres

// Carrying the data over to other runs. The server's files become the template of a new cluster, so
// those runs are reset as cheaply as any other.

import (
	"cmp"
	"context"
	"errors"
	"os"

	"github.com/fencepost-sim/fencepost/internal/backend/child"
	"github.com/fencepost-sim/fencepost/internal/backend/postgres/install"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
	"github.com/fencepost-sim/fencepost/internal/core/world/backend"
)

// Save implements backend.Saver.
func (s *store) Save() (_ backend.Restore, err error) {
	if s.server == nil {
		return nil, errors.New("the server has not started")
	}
	var prepared *Cluster
	hooks.Runtime.Outside(func() { prepared, err = s.cluster.derive(s.server) })
	s.server = nil
	return func(to backend.Store) error {
		next, is := to.(*store)
		if !is || next.cluster != prepared.origin {
			return errors.New("the prepared server is a PostgreSQL, and the run must add the same simpostgres.Server")
		}
		next.cluster = prepared
		return nil
	}, err
}

// derive stops a server, and returns a cluster with its data, which is closed along with c.
func (c *Cluster) derive(s *server) (_ *Cluster, err error) {
	for len(s.processes) > 0 && s.failure == nil {
		s.processes[0].terminate() // they wait for a turn, and would hold up the shutdown
	}
	s.copyTemplates()
	if err := cmp.Or(s.failure, s.stop(s.failure == nil)); err != nil {
		return nil, err
	}
	// With the same salt, a run could repeat the random keys that are in the data.
	next := &Cluster{installation: c.installation, salt: c.salt + "+", origin: cmp.Or(c.origin, c), main: c.main, takesAnyName: c.takesAnyName}
	if next.dir, next.remove, err = child.TempDir("fencepost-pg"); err != nil {
		return nil, err
	}
	c.mutex.Lock()
	remove := c.remove
	c.remove = func() error { return errors.Join(next.Close(), remove()) }
	c.mutex.Unlock()
	err = cmp.Or(copyFile(c.preload(), next.preload()), os.Rename(s.dir, next.template()),
		install.Chown(next.preload()), install.Chown(next.dir))
	if err != nil {
		return nil, err
	}
	return next, next.onTemplate(func(ctx context.Context, urlOf connector) error {
		return next.recordInitial(ctx, urlOf, forgetInitialSQL)
	})
}

// forgetInitialSQL undoes reset.sql, state.sql and schema.sql, so that they can run again. A
// database that no session has used may not have got them.
const forgetInitialSQL = `drop event trigger if exists fencepost_create; drop event trigger if exists fencepost_drop;
	drop event trigger if exists fencepost_sequence;
	do $$
	declare
		object record;
	begin
		for object in
			select (pg_identify_object(tableoid, oid, 0)).* from pg_class
			where relnamespace = 'information_schema'::regnamespace and relkind in ('r', 'v', 'S')
				and relname ~ '^fencepost_' and relname <> 'fencepost_uuids'
			union all
			select (pg_identify_object(tableoid, oid, 0)).* from pg_proc
			where pronamespace = 'information_schema'::regnamespace and proname ~ '^fencepost_'
			order by 1 -- so that each is identified before a cascade drops it
		loop
			execute format('drop %s if exists %s cascade', object.type, object.identity);
		end loop;
	end $$;
	create sequence if not exists information_schema.fencepost_uuids`
