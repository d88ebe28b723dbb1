package pgport

// Table is the table of event claims. Libraries in other languages share it, and the first to
// migrate creates it. Its definition therefore never changes, and has no consumer column.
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
	// Shape returns the table's columns and primary key as one string, which must equal
	// ExpectedShape. It includes everything that could lose or conflate claims: an unlogged or
	// temporary table, a consumed_at default other than the current time (which breaks the sweep),
	// a nondeterministic collation, and a deferrable key (which ON CONFLICT cannot use).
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

	// LockTimeout sets the transaction's lock_timeout, in milliseconds, and returns the previous
	// value. It uses set_config because SET takes no parameters, and OFFSET 0 so that the old value
	// is read first.
	LockTimeout = &Statement{"lock timeout", `SELECT before FROM (SELECT current_setting('lock_timeout') AS before OFFSET 0) AS old
  WHERE set_config('lock_timeout', $1, true) IS NOT NULL`}
	// Claim inserts (event_id, topic), and affects no row if the event is already claimed. It
	// blocks while another transaction holds an uncommitted claim.
	Claim = &Statement{"claim", `INSERT INTO consumed_events (event_id, topic) VALUES ($1, $2) ON CONFLICT (event_id, topic) DO NOTHING`}
	// ClaimAndRestore is Claim, and also restores lock_timeout to $3. The simulated database sees
	// the same statement with one more argument.
	ClaimAndRestore = &Statement{Claim.Name, Claim.SQL + ` RETURNING set_config('lock_timeout', $3, true)`}
	// FindClaim selects the committed claim (event_id, topic), if there is one.
	FindClaim = &Statement{"find claim", `SELECT 1 FROM consumed_events WHERE event_id = $1 AND topic = $2`}
	// Sweep deletes up to $2 claims older than $1 microseconds, skipping rows that another sweep
	// has locked. It deletes by primary key, since a ctid repeats across partitions.
	Sweep = &Statement{"sweep", `DELETE FROM consumed_events WHERE (event_id, topic) IN (
  SELECT event_id, topic FROM consumed_events WHERE consumed_at < now() - $1 * interval '1 microsecond'
  ORDER BY consumed_at LIMIT $2 FOR UPDATE SKIP LOCKED)`}
)

// NoTable is what Shape returns if there is no table.
const NoTable = "no table; key none"

// ExpectedShape is what Shape returns for the table from CreateTable.
const ExpectedShape = "consumed_at timestamp with time zone not null default now(), " +
	"event_id text not null, topic text not null; key event_id, topic"
