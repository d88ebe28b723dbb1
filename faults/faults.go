// Package faults is the catalogue of faults that a simulated run can inject, and the plans that say
// where to inject them. A plan has a text form, which failures print and simtest accepts:
//
//	plan, err := faults.Parse("fault crash process=worker point=driver.insert position=before span=5s")
//
// That line crashes the process named worker just before its first MongoDB insert, and restarts it
// five seconds later. A [Kind] also names a fault that a search must leave out:
//
//	simtest.Options{Exclude: []simtest.Exclusion{{Kinds: []faults.Kind{faults.SetClock}}}}
//
// Plans are plain data: they can be enumerated, generated, shrunk, printed, saved beside a test and
// replayed. The simulator (package sim) injects the faults.
//
// # Faults of stores
//
// The table of an application injects an abort only where another client could cause it:
//
//   - [SerializationFailure]: under repeatable read, at the first statement that updates, deletes
//     or locks rows of a table, or has ON CONFLICT. Under serializable, also at each statement from
//     the first read on, and at the commit after a read and a write. COPY, FETCH, temporary tables
//     and read-only deferrable transactions get none. The statement fails again after ROLLBACK TO
//     SAVEPOINT.
//   - [Deadlock]: in a transaction that already holds a lock of InnoDB, at an insert, at the first
//     write or locking read of another table, and at a statement that may lock other rows.
//   - [SQLiteBusy] and [SQLiteBusyCommit]: only if the program can have several connections to the
//     file. The first needs Linux and a driver in pure Go. With a WAL, the further writes of a
//     transaction that has already read get SQLITE_BUSY_SNAPSHOT.
//   - [CutScript]: at up to eight places of a request, and not behind the definition of a trigger,
//     a routine or an event.
//   - [ReplaceConnections]: only in a program that changes a connection's settings. SQLite keeps
//     its connection to a database in memory, and the only connection of a pool without an age
//     limit.
//
// [FailStatement] gives error 1205 in MySQL, and SQLITE_READONLY in SQLite. Under [Refuse], Redis
// answers LOADING, and PostgreSQL 53200, or 57P03 on connecting. [Overload] has the labels
// SystemOverloadedError, RetryableError and NoWritesPerformed. [ReadOnlyFailover] does not show in
// pg_is_in_recovery(), @@read_only or ROLE, and target_session_attrs does not overcome it.
//
// TCP's timers run at both ends of a connection to any store but MongoDB. So PostgreSQL's
// tcp_keepalives_* settings can end a cut-off session, whose advisory lock then gets a second
// holder. A [Stall] acknowledges all data, and starts no timer. Unacknowledged data stops the
// keep-alive probes, so set tcp_user_timeout too.
//
// Each command of a pipeline is an injection point, but a simple query with several statements is
// only one. Redis's CLIENT commands and the preparation of a statement get no fault.
package faults

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
)

// Kind names a fault.
type Kind string

// The kinds of fault. [Catalogue] and [UserCode] give each one's positions and the meaning of its
// span.
const (
	Crash     Kind = "crash"           // kills the process, and restarts it
	Freeze    Kind = "freeze"          // pauses the whole process
	Stall     Kind = "stall"           // delays one call
	LoseCall  Kind = "lose-request"    // fails a call without applying it
	LoseReply Kind = "lose-reply"      // applies a call, and then fails it
	Refuse    Kind = "refuse-commands" // makes the server reject the commands at a point
	Partition Kind = "partition"       // cuts the process off from the network
	SetClock  Kind = "set-clock"       // skews the process's wall clock
	Drift     Kind = "clock-drift"     // runs the process's clocks fast or slow

	RouterClock   Kind = "router-clock"   // skews the clock of the process's mongos
	VisibilityGap Kind = "visibility-gap" // makes a write visible later than its timestamp
	LateCommand   Kind = "late-command"   // breaks the connection, and applies the command later
	TornFind      Kind = "torn-find"      // lets others run between two documents of a find
	TornUpsert    Kind = "torn-upsert"    // lets others run between an upsert's miss and its insert
	Stale         Kind = "stale-read"     // serves a read from a lagging secondary

	Drop        Kind = "drop-notifications"      // drops change-stream notifications
	Delay       Kind = "delay-notifications"     // delays them
	Duplicate   Kind = "duplicate-notifications" // delivers them twice
	FailWatch   Kind = "fail-stream"             // breaks the change stream
	LoseHistory Kind = "lose-history"            // drops the stream's resume point from the oplog

	Unlock              Kind = "unlock"               // unlocks the engine's running attempts
	Conflict            Kind = "write-conflict"       // aborts one write with a conflict
	TTLPass             Kind = "ttl-pass"             // runs the TTL monitor now
	TTLPause            Kind = "ttl-pause"            // pauses the TTL monitor
	Delete              Kind = "delete-events"        // deletes the engine's discovered events
	DeleteSubscriptions Kind = "delete-subscriptions" // deletes the engine's subscriptions
	DropIndex           Kind = "drop-indexes"         // drops all non-unique indexes

	SlowDatabase    Kind = "slow-database"     // delays every MongoDB reply to the process
	PartialBatch    Kind = "partial-batch"     // applies only part of a batch of the engine
	ClusterTimeJump Kind = "cluster-time-jump" // moves MongoDB's cluster time ahead
	Overload        Kind = "overload"          // makes MongoDB refuse every command of the process
	ClockBack       Kind = "clock-back"        // sets MongoDB's clock ahead, and then back

	Failover Kind = "failover"          // makes the MongoDB primary step down
	Rollback Kind = "failover-rollback" // fails over, and rolls back unreplicated writes
	Lag      Kind = "replication-lag"   // delays majority commits

	RedisFailover    Kind = "redis-failover"    // fails Redis over, losing the last writes
	PostgresFailover Kind = "postgres-failover" // fails PostgreSQL over, dropping its connections
	MySQLFailover    Kind = "mysql-failover"    // fails MySQL over, dropping its connections

	Terminate    Kind = "terminate"     // sends SIGTERM, then kills and restarts the process
	HalfOpen     Kind = "half-open"     // silently drops everything on one TCP connection
	SplitPacket  Kind = "split-packet"  // delivers one TCP write in two reads
	ShortBatches Kind = "short-batches" // makes a cursor return one document per batch
	TornWrite    Kind = "torn-write"    // lets others run during a multi-document write
	PartialWrite Kind = "partial-write" // interrupts updateMany or deleteMany

	SlowCommit Kind = "slow-commit" // lets others run between a PostgreSQL statement and its commit
	ShortScan  Kind = "short-scan"  // makes a Redis scan return an empty page, then a short one
	RepeatScan Kind = "repeat-scan" // makes a Redis scan return the elements of a page twice

	SerializationFailure Kind = "serialization-failure" // makes PostgreSQL abort a transaction
	SQLiteBusy           Kind = "sqlite-busy"           // refuses one write lock of SQLite
	SQLiteBusyCommit     Kind = "sqlite-busy-commit"    // lets a reader keep SQLite from committing
	Deadlock             Kind = "deadlock"              // makes MySQL roll back a transaction as the victim of a deadlock
	FailStatement        Kind = "fail-statement"        // fails a write of SQLite or MySQL, and leaves its transaction open
	ReplaceConnections   Kind = "replace-connections"   // makes database/sql replace its connections
	CutScript            Kind = "cut-script"            // ends a connection to MySQL between two statements of a request
	ReadOnlyFailover     Kind = "read-only-failover"    // leaves the open connections to a store read-only

	DropMessages Kind = "drop-messages" // drops messages of Redis's Pub/Sub and PostgreSQL's NOTIFY

	PreemptAtomics Kind = "preempt-atomics" // also switches goroutines at atomic functions
	Prioritize     Kind = "prioritize"      // schedules goroutines by random priorities
	Pause          Kind = "pause"           // stops one goroutine at a lock, channel or atomic
	Latency        Kind = "latency"         // gives every call of the process a random latency

	PowerLoss       Kind = "power-loss"       // crashes the host, which loses what it has not synced
	DiskFull        Kind = "disk-full"        // leaves the host without space
	IOError         Kind = "io-error"         // fails one operation on a file
	DuplicatePacket Kind = "duplicate-packet" // delivers one UDP datagram twice

	CutLink      Kind = "cut-link"      // cuts the process off from some of its peers
	CutOutbound  Kind = "cut-outbound"  // cuts only what it sends to them
	CutInbound   Kind = "cut-inbound"   // cuts only what they send to it
	SplitNetwork Kind = "split-network" // splits processes into groups that cannot reach one another
	SilentCrash  Kind = "silent-crash"  // kills the process, and its peers hear nothing

	RateLimit     Kind = "rate-limit"     // makes an outside API answer 429 with Retry-After
	ServerError   Kind = "server-error"   // makes it answer 500 after the request has taken effect
	TruncateBody  Kind = "truncate-body"  // cuts the body of its response short
	TruncateReply Kind = "truncate-reply" // ends the connection in the middle of a store's reply
	GRPCError     Kind = "grpc-error"     // makes an outside gRPC API answer with a status code

	ReadError      Kind = "read-error"       // fails one read of a file
	CloseError     Kind = "close-error"      // fails the Close of a file, which loses its last write
	SlowDisk       Kind = "slow-disk"        // gives every change of a file a random latency
	TornFirstWrite Kind = "torn-first-write" // is a power loss that also tears a file's first write
	ReusePID       Kind = "reuse-pid"        // kills the process, which restarts with the same PID
	FlipBit        Kind = "flip-bit"         // kills the process, and flips a bit of one of its files
	TruncateFile   Kind = "truncate-file"    // kills the process, and cuts one of its files off
	MapOrder       Kind = "map-order"        // gives each range over a map its own order

	Deploy Kind = "deploy" // begins the rollout or the rollback of a scene of package servicetest

	// LoseRequest is another name for LoseCall, which matches its spelling in plans.
	LoseRequest = LoseCall
)

// Position says when a fault fires, relative to the operation at its injection point.
type Position string

const (
	// Before is before the operation is applied.
	Before Position = "before"
	// Unanswered is after the operation is applied, and before the caller sees the reply.
	Unanswered Position = "unanswered"
	// After is after the caller has seen the reply, and before it does anything else.
	After Position = "after"
)

// Positions lists all positions in chronological order.
var Positions = []Position{Before, Unanswered, After}

// Entry describes one kind of fault.
type Entry struct {
	Kind Kind
	// What describes the fault in a few words.
	What string
	// Positions where it can be injected; none for faults of the notification stream.
	Positions []Position
	// Span is what Fault.Span means, or empty if the fault has none.
	Span string
	// Zero is what a zero Span means.
	Zero string
	// Signed says that Span may be negative.
	Signed bool
	// Most is the largest Span, in either direction if it is Signed. Zero means any.
	Most time.Duration
	// Peers says that the fault needs Fault.Peers.
	Peers bool `json:",omitempty"`
	// Stream says that occurrences count the notifications of a process, not its calls at a point.
	Stream bool
	// Breaks names the guarantee that the fault breaks by itself, if any. Only scenarios that
	// expect this use such a fault.
	Breaks string
	// Shrinks describes how shrinking simplifies a plan with the fault. Package simtest never
	// changes an occurrence, and shortens spans instead.
	Shrinks string
	// Alias is a second name that plans may use.
	Alias string
	// Accepted names the risk, if many programs choose not to survive the fault. A failure that
	// needs such a fault says so.
	Accepted string
}

// Catalogue lists the faults that every simulated run supports. See also UserCode.
var Catalogue = []Entry{
	{Kind: Crash, What: "kill the process and restart it",
		Positions: Positions, Span: "restarts in", Zero: "never restarts", Shrinks: "remove; first occurrence"},
	{Kind: Freeze, What: "stop all tasks of the process, as SIGSTOP or a long pause does",
		Positions: Positions, Span: "thaws after", Shrinks: "remove; first occurrence"},
	{Kind: Stall, What: "let one call hang while the rest of the process goes on",
		Positions: []Position{Before, Unanswered}, Span: "hangs for", Shrinks: "remove; first occurrence"},
	{Kind: LoseCall, What: "lose the request: nothing happened, the caller gets a network error",
		Positions: []Position{Before}, Shrinks: "remove; first occurrence"},
	{Kind: LoseReply, What: "lose the reply: it happened, the caller gets a network error",
		Positions: []Position{Unanswered}, Shrinks: "remove; first occurrence"},
	{Kind: Refuse, Alias: "refuse", What: "the server rejects every command at this injection point",
		Positions: []Position{Before}, Span: "for", Shrinks: "remove; first occurrence"},
	{Kind: Conflict, What: "abort one write with WriteConflict or serialization_failure",
		Positions: []Position{Before}, Shrinks: "remove; first occurrence"},
	{Kind: TTLPass, What: "run the TTL monitor now",
		Positions: Positions, Shrinks: "remove; first occurrence"},
	{Kind: TTLPause, What: "pause the TTL monitor",
		Positions: Positions, Span: "for", Shrinks: "remove; first occurrence"},
	{Kind: Delete, What: "delete the events that all their groups have discovered",
		Positions: Positions, Shrinks: "remove; first occurrence"},
	{Kind: DeleteSubscriptions, What: "an operator deletes all subscriptions, with their cursors",
		Positions: Positions, Shrinks: "remove; first occurrence"},
	{Kind: DropIndex, What: "an operator drops all non-unique indexes",
		Positions: Positions, Shrinks: "remove; first occurrence"},
	{Kind: Partition, What: "cut the process off from the network",
		Positions: []Position{Before, Unanswered}, Span: "for", Shrinks: "remove; first occurrence"},
	{Kind: SetClock, What: "skew the wall clock of the process, also across restarts",
		Positions: []Position{Before, After}, Span: "by", Signed: true, Shrinks: "remove; first occurrence"},
	{Kind: Drift, What: "run the clocks and timers of the process fast or slow",
		Positions: []Position{Before, After}, Span: "gained in an hour", Signed: true, Most: 5 * time.Minute,
		Shrinks: "remove; first occurrence"},
	{Kind: RouterClock, What: "skew the clock of the mongos that the process uses",
		Positions: []Position{Before, After}, Span: "by", Signed: true, Shrinks: "remove; first occurrence"},
	{Kind: VisibilityGap, What: "the server takes the timestamp of a write now, and makes the write visible later",
		Positions: []Position{Before}, Span: "visible after", Shrinks: "remove; first occurrence"},
	{Kind: LateCommand, What: "break the connection, and apply the command later",
		Positions: []Position{Before}, Span: "runs after", Most: time.Minute, Shrinks: "remove; first occurrence"},
	{Kind: TornFind, What: "others run between two documents of a find",
		Positions: []Position{Before}, Span: "for", Shrinks: "remove; first occurrence"},
	{Kind: TornUpsert, What: "others run between an upsert's miss and its insert",
		Positions: []Position{Before}, Span: "for", Shrinks: "remove; first occurrence"},
	{Kind: Stale, What: "a secondary that lags answers the read, if its read preference allows that",
		Positions: []Position{Before}, Span: "behind by", Breaks: "reads from secondaries", Shrinks: "remove; first occurrence"},
	{Kind: Drop, What: "drop change-stream notifications", Stream: true, Shrinks: "remove; first occurrence"},
	{Kind: Delay, What: "hold change-stream notifications back", Stream: true, Span: "for", Shrinks: "remove; first occurrence"},
	{Kind: Duplicate, What: "deliver change-stream notifications twice", Stream: true, Shrinks: "remove; first occurrence"},
	{Kind: FailWatch, What: "break the change stream", Stream: true, Shrinks: "remove; first occurrence"},
	{Kind: LoseHistory, What: "the oplog loses the resume point (ChangeStreamHistoryLost)", Stream: true,
		Accepted: "that a change stream cannot resume after the oplog has overflowed",
		Shrinks:  "remove; first occurrence"},
	{Kind: SlowDatabase, What: "delay every reply of MongoDB to the process by the span, for a hundred spans",
		Positions: []Position{Before}, Span: "each reply takes", Most: time.Minute, Shrinks: "remove; first occurrence"},
	{Kind: PartialBatch, What: "apply a batch of the engine to its first count documents only (default 1); the caller gets a network error",
		Positions: []Position{Before}, Shrinks: "remove; first occurrence"},
	{Kind: ClusterTimeJump, What: "move MongoDB's cluster time ahead, as a primary with a fast clock does; its seconds then stand still",
		Positions: []Position{Before}, Span: "ahead by", Most: 365 * 24 * time.Hour, Shrinks: "remove; first occurrence"},
	{Kind: Overload, What: "MongoDB refuses every command of the process with error 463, and applies none",
		Positions: []Position{Before}, Span: "for", Shrinks: "remove; first occurrence"},
	{Kind: ClockBack, What: "MongoDB's clock is ahead for two seconds, and is then set back; cluster time stays ahead",
		Positions: []Position{Before}, Span: "ahead by", Most: 365 * 24 * time.Hour, Shrinks: "remove; first occurrence"},
	{Kind: Failover, Alias: "stepdown", What: "the primary steps down",
		Positions: []Position{Before, Unanswered}, Span: "elected after", Shrinks: "remove; first occurrence"},
	{Kind: Rollback, What: "isolate the primary, elect another, and roll back the unreplicated writes",
		Accepted:  "that a failover undoes writes which no majority has acknowledged",
		Positions: []Position{Before, Unanswered}, Span: "elected after", Shrinks: "remove; first occurrence"},
	{Kind: Lag, What: "delay majority commits",
		Positions: []Position{Before, Unanswered}, Span: "for", Shrinks: "remove; first occurrence"},
	{Kind: Unlock, What: "an operator unlocks every locked attempt by hand, although its worker lives",
		Positions: Positions, Breaks: "at-most-once; with a stall, that no success is repeated", Shrinks: "remove; first occurrence"},
	{Kind: RedisFailover, What: "Redis fails over to a replica that has not seen the last writes (count; 1 if none is given)",
		Positions: Positions, Span: "the new clock differs by", Zero: "the same clock", Signed: true,
		Breaks: "effects that are guarded by Redis", Shrinks: "remove; first occurrence"},
	{Kind: PostgresFailover, What: "PostgreSQL fails over, and loses its connections and the last count commits",
		Positions: Positions, Breaks: "effects in PostgreSQL, if commits are lost", Shrinks: "remove; first occurrence"},
}

// UserCode lists the faults that only simtest injects. The engine's search leaves them out.
var UserCode = []Entry{
	{Kind: Terminate, What: "send SIGTERM, kill the process after a grace period, and restart it",
		Positions: Positions, Span: "grace period", Shrinks: "remove; first occurrence"},
	{Kind: HalfOpen, What: "drop everything on one TCP connection without telling either end",
		Positions: []Position{Before}, Span: "times out after", Shrinks: "remove; first occurrence"},
	{Kind: SplitPacket, What: "one TCP write arrives in two reads",
		Positions: []Position{Before}, Shrinks: "remove; first occurrence"},
	{Kind: DuplicatePacket, What: "one UDP datagram arrives twice",
		Positions: []Position{Before}, Shrinks: "remove; first occurrence"},
	{Kind: PowerLoss, What: "crash, and lose what the host has not synced; count selects what survives",
		Accepted:  "that a power loss undoes writes which were not synced",
		Positions: Positions, Span: "restarts in", Zero: "never restarts", Shrinks: "remove; first occurrence"},
	{Kind: DiskFull, What: "one write is cut short, then all that needs space fails with ENOSPC",
		Accepted:  "that a full disk stops them until an operator acts",
		Positions: []Position{Before}, Span: "for", Shrinks: "remove; first occurrence"},
	{Kind: IOError, What: "one operation on a file fails with EIO",
		Accepted:  "that a failing disk stops them until an operator acts",
		Positions: []Position{Before}, Shrinks: "remove; first occurrence"},
	{Kind: ShortBatches, What: "the cursor returns one document a batch, and sees later writes",
		Positions: []Position{Before}, Shrinks: "remove; first occurrence"},
	{Kind: TornWrite, What: "others run after the first document of a write of many",
		Positions: []Position{Before}, Span: "for", Shrinks: "remove; first occurrence"},
	{Kind: PartialWrite, What: "updateMany or deleteMany is interrupted after its first document",
		Positions: []Position{Before}, Shrinks: "remove; first occurrence"},
	{Kind: SlowCommit, What: "others run between a PostgreSQL statement and its commit",
		Positions: []Position{Before}, Span: "for", Shrinks: "remove; first occurrence"},
	{Kind: ShortScan, What: "a Redis scan returns an empty page, then a short one",
		Positions: []Position{Before}, Shrinks: "remove; first occurrence"},
	{Kind: RepeatScan, What: "a Redis scan returns the elements of a page twice",
		Positions: []Position{Before}, Shrinks: "remove; first occurrence"},
	{Kind: PreemptAtomics, What: "from now on, goroutines also switch at atomic functions and atomic.Pointer",
		Positions: []Position{Before}, Shrinks: "remove; first occurrence"},
	{Kind: Pause, What: "one goroutine stands still at a lock, channel or atomic operation",
		Positions: []Position{Before}, Span: "for", Shrinks: "remove; shorter span"},
	{Kind: Latency, What: "from now on, each request and reply of the process takes a random time",
		Positions: []Position{Before}, Span: "up to", Most: time.Minute, Shrinks: "remove; shorter span"},
	{Kind: CutLink, What: "cut the links between the process and these peers", Peers: true,
		Positions: []Position{Before, Unanswered}, Span: "for", Shrinks: "remove; shorter span"},
	{Kind: CutOutbound, What: "nothing gets from the process to these peers", Peers: true,
		Positions: []Position{Before, Unanswered}, Span: "for", Shrinks: "remove; shorter span"},
	{Kind: CutInbound, What: "nothing gets from these peers to the process", Peers: true,
		Positions: []Position{Before, Unanswered}, Span: "for", Shrinks: "remove; shorter span"},
	{Kind: SplitNetwork, What: "cut the links between these groups", Peers: true,
		Positions: []Position{Before, Unanswered}, Span: "for", Shrinks: "remove; shorter span"},
	{Kind: SilentCrash, What: "the host vanishes, and resets no connection",
		Positions: Positions, Span: "restarts in", Zero: "never restarts", Shrinks: "remove"},
	{Kind: RateLimit, What: "the API answers 429 with Retry-After",
		Positions: []Position{Before}, Span: "for", Shrinks: "remove; shorter span"},
	{Kind: ServerError, What: "the request takes effect, and the API answers 500",
		Positions: []Position{Unanswered}, Shrinks: "remove"},
	{Kind: TruncateBody, What: "the request takes effect, and the body of the response is cut short",
		Positions: []Position{Unanswered}, Shrinks: "remove"},
	{Kind: TruncateReply, What: "the command takes effect, and the connection ends in the middle of the reply",
		Positions: []Position{Unanswered}, Shrinks: "remove"},
	{Kind: GRPCError, What: "the API answers with the status code in count, before or after the call takes effect",
		Positions: []Position{Before, Unanswered}, Shrinks: "remove"},
	{Kind: ReadError, What: "one read of a file fails with EIO",
		Accepted:  "that a failing disk stops them until an operator acts",
		Positions: []Position{Before}, Shrinks: "remove"},
	{Kind: CloseError, What: "closing a file fails with EIO, and its last write, which was not synced, is lost",
		Accepted:  "that a network file system reports a failed write only when the file is closed",
		Positions: []Position{Before}, Shrinks: "remove"},
	{Kind: SlowDisk, What: "from now on, each change of a file takes a random time",
		Positions: []Position{Before}, Span: "up to", Most: time.Minute, Shrinks: "remove; shorter span"},
	{Kind: TornFirstWrite, What: "a power loss tears each file's last write, even if the file was empty",
		Positions: Positions, Span: "restarts in", Zero: "never restarts", Shrinks: "remove"},
	{Kind: ReusePID, What: "crash, and from now on restart with the same PID, as in a container",
		Positions: Positions, Span: "restarts in", Shrinks: "remove"},
	{Kind: MapOrder, What: "from now on, each range over a map has its own order",
		Positions: []Position{Before}, Shrinks: "remove"},
	{Kind: Prioritize, What: "from now on, goroutines run by random priorities, so some starve; count selects the priorities",
		Positions: []Position{Before}, Shrinks: "remove"},
	{Kind: FlipBit, What: "crash, and flip a bit of a file; count selects the place",
		Positions: Positions, Span: "restarts in", Shrinks: "remove; shorter span"},
	{Kind: TruncateFile, What: "crash, and cut a file off; count selects the place",
		Positions: Positions, Span: "restarts in", Shrinks: "remove; shorter span"},
	{Kind: DropMessages, What: "drop messages of Pub/Sub and NOTIFY", Stream: true, Shrinks: "remove"},
	{Kind: Deploy, What: "begin to replace the programs by their other version", Positions: Positions, Shrinks: "remove"},
	{Kind: SerializationFailure, What: "PostgreSQL aborts the transaction with SQLSTATE 40001",
		Positions: []Position{Before}, Shrinks: "remove"},
	{Kind: SQLiteBusy, What: "another connection briefly holds the lock that SQLite needs to write",
		Positions: []Position{Before}, Shrinks: "remove"},
	{Kind: MySQLFailover, What: "MySQL fails over, and loses its connections",
		Positions: Positions, Shrinks: "remove; first occurrence"},
	{Kind: SQLiteBusyCommit, What: "another connection goes on reading, so that SQLite cannot commit",
		Positions: []Position{Before}, Span: "for", Shrinks: "remove"},
	{Kind: Deadlock, What: "MySQL rolls back the whole transaction with error 1213",
		Positions: []Position{Before}, Shrinks: "remove"},
	{Kind: ReplaceConnections, What: "the pools of database/sql replace their connections, whose settings are lost",
		Positions: Positions, Shrinks: "remove"},
	{Kind: CutScript, What: "MySQL runs the first count statements of the request, and the connection ends",
		Positions: []Position{Before}, Shrinks: "remove"},
	{Kind: ReadOnlyFailover, What: "the store fails over: its open connections become read-only, and new ones reach the writer",
		Positions: []Position{Before}, Shrinks: "remove"},
	{Kind: FailStatement, What: "a write of SQLite or MySQL fails, and its transaction stays open",
		Positions: []Position{Before}, Shrinks: "remove"},
}

// Lookup returns the entry of a kind.
func Lookup(kind Kind) (Entry, bool) {
	for _, table := range [][]Entry{Catalogue, UserCode, Actions} {
		if i := slices.IndexFunc(table, func(e Entry) bool { return e.Kind == kind }); i >= 0 {
			return table[i], true
		}
	}
	return Entry{}, false
}

// Canonical resolves an alias. It returns any other name unchanged.
func (k Kind) Canonical() Kind {
	for _, entry := range Catalogue {
		if k != "" && entry.Alias == string(k) {
			return entry.Kind
		}
	}
	return k
}

// Fault is a single injection: its kind, and where and when it fires.
type Fault struct {
	Kind    Kind
	Process string // its name in the world
	Point   string // the injection point, such as driver.insert; empty for stream faults
	// Occurrence counts the process's visits to the point, or its notifications, from 1.
	Occurrence int
	Position   Position
	Span       time.Duration // its meaning depends on the kind; see Entry.Span
	// Count is how many consecutive notifications are affected, or how many writes are lost. All
	// means every one from Occurrence on. For LoseCall and LoseReply it is how many calls in a row
	// fail, as long as each follows the last within 3 s.
	Count int
	// Peers names the other ends of the links that the fault cuts, with commas between them. For
	// SplitNetwork it names the groups, as in "a,b/c,d".
	Peers string `json:",omitempty"`
	// Scene lets the text of one fault name its Plan.Scene, as that of a crash table's cell does.
	// [Parse] moves it to the plan.
	Scene string `json:",omitempty"`
}

// SlowSpans is how many times its span a SlowDatabase fault lasts.
const SlowSpans = 100

// ClockBackAfter is how long the clock is ahead in a ClockBack fault.
const ClockBackAfter = 2 * time.Second

// AnyProcess, as Fault.Process, matches every process. Occurrences then count across all of them.
const AnyProcess = "any"

// All, as Fault.Count, means every notification from Fault.Occurrence on.
const All = -1

// Forever, as the span of a Stall, makes a call that never returns. A plan has it as span=forever.
// Unlike any shorter fault, it does not keep the run from ending.
const Forever = faultspec.Forever

// ErrInvalid is wrapped by every error about an invalid fault or plan.
var ErrInvalid = errors.New("faults: invalid")

// Validate checks the fault. The error names the invalid field, its value and what is allowed.
func (f Fault) Validate() error {
	entry, known := Lookup(f.Kind)
	switch {
	case !known:
		return fmt.Errorf("%w: unknown kind %.100q; the kinds are %s", ErrInvalid, f.Kind, kinds())
	case f.Process == "":
		return fmt.Errorf("%w: %s: process must not be empty", ErrInvalid, f.Kind)
	case f.Occurrence < 1:
		return fmt.Errorf("%w: %s: occurrence %d must be positive", ErrInvalid, f.Kind, f.Occurrence)
	case f.Span < 0 && !entry.Signed:
		return fmt.Errorf("%w: %s: span %v must not be negative", ErrInvalid, f.Kind, f.Span)
	case entry.Most > 0 && max(f.Span, -f.Span) > entry.Most:
		return fmt.Errorf("%w: %s: span %v must be at most %v", ErrInvalid, f.Kind, f.Span, entry.Most)
	case f.Span == Forever && f.Kind != Stall:
		return fmt.Errorf("%w: %s: only a stall can last forever", ErrInvalid, f.Kind)
	case f.Span != 0 && entry.Span == "":
		return fmt.Errorf("%w: %s: span %v is given, but this kind takes none", ErrInvalid, f.Kind, f.Span)
	case f.Span == 0 && entry.Span != "" && entry.Zero == "":
		return fmt.Errorf("%w: %s: span must be a duration other than zero", ErrInvalid, f.Kind)
	}
	if err := f.validatePeers(entry); err != nil {
		return err
	}
	if f.Kind == GRPCError && (f.Count < 0 || f.Count > maxGRPCCode) {
		return fmt.Errorf("%w: %s: count %d must be a status code from 1 to %d; the default is Unavailable", ErrInvalid, f.Kind, f.Count, maxGRPCCode)
	}
	if entry.Stream {
		if f.Count != All && f.Count < 1 {
			return fmt.Errorf("%w: %s: count %d must be positive, or all (-1)", ErrInvalid, f.Kind, f.Count)
		}
		return nil
	}
	if f.Point == "" {
		return fmt.Errorf("%w: %s: point must name an injection point, such as driver.update or attempt.claim", ErrInvalid, f.Kind)
	}
	if method, driver := strings.CutPrefix(f.Point, "driver."); driver && faultspec.Suggest(method) != "" {
		return fmt.Errorf("%w: %s: point %.100q names no command of MongoDB%s",
			ErrInvalid, f.Kind, f.Point, faultspec.Suggest(method))
	}
	if _, valid := faultspec.TimeOf(f.Point); !valid && faultspec.BackendOf(f.Point) == faultspec.Time {
		return fmt.Errorf("%w: %s: point %.100q must end in a duration since the start, such as time.1.5s",
			ErrInvalid, f.Kind, f.Point)
	}
	if backend := faultspec.BackendOf(f.Point); f.Kind == Pause && backend != faultspec.Sync ||
		backend == faultspec.Sync && f.Position != Before {
		return fmt.Errorf("%w: %s: %s point %.100q: pause needs a point sync.FILE, and such a point needs the position before",
			ErrInvalid, f.Kind, f.Position, f.Point)
	}
	if !slices.Contains(entry.Positions, f.Position) {
		return fmt.Errorf("%w: %s: position %.100q must be one of %v", ErrInvalid, f.Kind, f.Position, entry.Positions)
	}
	return nil
}

const maxGRPCCode = 16

func (f Fault) validatePeers(entry Entry) error {
	groups, problem := faultspec.Groups(f.Peers), ""
	switch incomplete := slices.ContainsFunc(groups, func(group []string) bool { return len(group) == 0 }); {
	case !entry.Peers && f.Peers != "":
		problem = "must be empty for this kind"
	case f.Kind == SplitNetwork && (incomplete || len(groups) < 2):
		problem = "must name two or more groups, such as a,b/c,d"
	case entry.Peers && f.Kind != SplitNetwork && (incomplete || len(groups) > 1):
		problem = "must name processes, stores or hosts, such as b,c or postgres"
	default:
		return nil
	}
	return fmt.Errorf("%w: %s: peers %.100q %s", ErrInvalid, f.Kind, f.Peers, problem)
}

func kinds() string {
	var names []string
	for _, entry := range slices.Concat(Catalogue, UserCode, Actions) {
		names = append(names, string(entry.Kind))
	}
	return strings.Join(names, ", ")
}
