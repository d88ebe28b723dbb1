package pgport

// Table is where claims of events are kept. Libraries in other languages share it, and whoever
// migrates first makes it: so its definition never changes, and has no column for the consumer.
const Table = "consumed_events"

// The statements of the protocol.
var (
	// MigrationLock serialises migrations: two CREATE … IF NOT EXISTS at once can collide in the
	// catalog.
	MigrationLock = &Statement{"migration lock", `SELECT pg_advisory_xact_lock(hashtext('fencepost.consumed_events'))`}
	CreateTable   = &Statement{"create table", `CREATE TABLE IF NOT EXISTS consumed_events (
  event_id text NOT NULL,
  topic text NOT NULL,
  consumed_at timestamptz NOT NULL DEFAULT now(),
  PRIMARY KEY (event_id, topic)
)`}
	CreateIndex = &Statement{"create index", `CREATE INDEX IF NOT EXISTS consumed_events_consumed_at_idx ON consumed_events (consumed_at)`}
	// Shape returns the columns and the primary key as one text; ExpectedShape is what it must be.
	// What would lose claims, or make two events one, is part of it: a table that a crash empties
	// (unlogged) or that nobody else sees (temporary), a time of consumption that is not the
	// present, by which the sweep would delete at once or never, a collation that takes different
	// texts for equal, and a key that is looked at too late for ON CONFLICT (deferrable).
	Shape = &Statement{"shape", `SELECT coalesce((
  SELECT CASE c.relpersistence WHEN 'u' THEN 'unlogged; ' WHEN 't' THEN 'temporary; ' ELSE '' END
  FROM pg_class c WHERE c.oid = to_regclass('consumed_events')), '')
|| coalesce((
  SELECT string_agg(format('%s %s%s%s%s', a.attname, format_type(a.atttypid, a.atttypmod), CASE WHEN a.attnotnull THEN ' not null' ELSE '' END,
    CASE WHEN a.attname <> 'consumed_at' THEN ''
      WHEN pg_get_expr(d.adbin, d.adrelid) IN ('now()', 'CURRENT_TIMESTAMP', 'transaction_timestamp()', 'statement_timestamp()', 'clock_timestamp()') THEN ' default now()'
      ELSE ' default ' || coalesce(pg_get_expr(d.adbin, d.adrelid), 'none') END,
    CASE WHEN l.collisdeterministic THEN '' ELSE ' collate ' || l.collname END), ', ' ORDER BY a.attname)
  FROM pg_attribute a LEFT JOIN pg_attrdef d ON d.adrelid = a.attrelid AND d.adnum = a.attnum LEFT JOIN pg_collation l ON l.oid = a.attcollation
  WHERE a.attrelid = to_regclass('consumed_events') AND a.attnum > 0 AND NOT a.attisdropped), 'no table')
|| '; key ' || coalesce((
  SELECT string_agg(a.attname, ', ' ORDER BY k.position) || CASE WHEN bool_and(i.indimmediate) THEN '' ELSE ' deferrable' END
  FROM pg_index i, unnest(i.indkey) WITH ORDINALITY AS k(number, position), pg_attribute a
  WHERE i.indrelid = to_regclass('consumed_events') AND i.indisprimary AND a.attrelid = i.indrelid AND a.attnum = k.number), 'none')`}

	// LockTimeout bounds the waits of the transaction, in milliseconds, and returns what bounded
	// them before. set_config, since SET takes no parameter; OFFSET 0, so that the old value is
	// read first.
	LockTimeout = &Statement{"lock timeout", `SELECT before FROM (SELECT current_setting('lock_timeout') AS before OFFSET 0) AS old
  WHERE set_config('lock_timeout', $1, true) IS NOT NULL`}
	// Claim inserts (event_id, topic); no row means that somebody else has. It waits while the
	// other's transaction is open.
	Claim = &Statement{"claim", `INSERT INTO consumed_events (event_id, topic) VALUES ($1, $2) ON CONFLICT (event_id, topic) DO NOTHING`}
	// ClaimAndRestore is Claim, and lets the transaction wait as LockTimeout has found it, $3. To a
	// model it is the same statement with one more value.
	ClaimAndRestore = &Statement{Claim.Name, Claim.SQL + ` RETURNING set_config('lock_timeout', $3, true)`}
	// Sweep deletes up to $2 claims that are older than $1 microseconds, and leaves alone what
	// others are sweeping. It deletes by primary key, since a ctid repeats across partitions.
	Sweep = &Statement{"sweep", `DELETE FROM consumed_events WHERE (event_id, topic) IN (
  SELECT event_id, topic FROM consumed_events WHERE consumed_at < now() - $1 * interval '1 microsecond'
  ORDER BY consumed_at LIMIT $2 FOR UPDATE SKIP LOCKED)`}
)

// NoTable is what Shape returns if there is no table.
const NoTable = "no table; key none"

// ExpectedShape is what Shape returns for the table that CreateTable makes.
const ExpectedShape = "consumed_at timestamp with time zone not null default now(), event_id text not null, topic text not null; key event_id, topic"
