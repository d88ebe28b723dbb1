package postgres

// The random and clock functions that the preloaded library does not reach. The result of a test
// names those that its statements or its schema mention.

import (
	"context"
	"regexp"
	"strings"
)

const (
	// These read the times of real files and processes, or OpenSSL's generator of big numbers.
	neverReplayed = `pg_stat_file|pg_ls_\w+dir|pg_control_system|pg_control_checkpoint|pg_stat_get_\w+_time|` +
		`pg_postmaster_start_time|pg_conf_load_time|pg_stat_get_backend_start|backend_start|stats_reset|` +
		`pgp_pub_encrypt|pgp_pub_encrypt_bytea`
	// These replay only if the server was built with that library.
	needOpenSSL = `|uuidv4|uuidv7|gen_salt|pgp_sym_encrypt|pgp_sym_encrypt_bytea`
	needLibuuid = `|uuid_generate_v1|uuid_generate_v1mc`
)

// buildAndSchemaSQL returns how the server was built, and the SQL that a statement can run without
// showing it. A build by Meson has no flags, and prefers libuuid. The user's OIDs begin at 16384.
const buildAndSchemaSQL = `select current_setting('ssl_library') <> '',
	(select setting !~ 'uuid=(ossp|bsd)|ossp-uuid' from pg_config where name = 'CONFIGURE'),
	(select string_agg(source, ' ') from (
		select pg_get_expr(adbin, adrelid) from pg_attrdef
		union all select pg_get_ruledef(oid) from pg_rewrite where ev_class >= 16384
		union all select coalesce(pg_get_function_sqlbody(oid), prosrc) from pg_proc where oid >= 16384 and probin is null
	) sources (source))`

// findUnreplayed works out which functions do not replay on this server, and which a database uses.
func (c *Cluster) findUnreplayed(ctx context.Context, url string) error {
	results, err := execute(ctx, url, buildAndSchemaSQL)
	if err != nil {
		return err
	}
	row := results[0].Rows[0]
	names := neverReplayed
	if string(row[0]) != "t" {
		names += needOpenSSL
	}
	if string(row[1]) != "t" {
		names += needLibuuid
	}
	c.unreplayed = regexp.MustCompile(`\b(` + names + `)\b`)
	sources := string(row[2])
	c.readsActivity = c.readsActivity || readsActivity(sources)
	c.readsPID = c.readsPID || readsPID(sources)
	c.takesLocks = c.takesLocks || takesLocks(sources)
	c.unreplayedInSchema = append(c.unreplayedInSchema, c.unreplayedIn(sources)...)
	return nil
}

func (c *Cluster) unreplayedIn(sql string) []string {
	return c.unreplayed.FindAllString(strings.ToLower(sql), -1)
}

func (s *store) reportUnreplayed(names []string) {
	for _, name := range names {
		s.world.NotSimulated("postgres "+name, "PostgreSQL's "+name+" follows neither the seed nor virtual time, "+
			"so a run that depends on its value may not replay")
	}
}
