// Package faults is the catalogue of what can go wrong in a simulated run, and the plan that says
// what does.
//
// It is plain data: a plan can be enumerated, randomized, shrunk, printed, saved beside a test and
// replayed. The simulator (package sim) makes faults happen.
package faults

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/faultspec"
)

// Kind names a fault.
type Kind string

// The catalogue. See Catalogue for what each does.
const (
	Crash     Kind = "crash"
	Freeze    Kind = "freeze"
	Stall     Kind = "stall"
	LoseCall  Kind = "lose-request"
	LoseReply Kind = "lose-reply"
	Refuse    Kind = "refuse-commands"
	Partition Kind = "partition"
	SetClock  Kind = "set-clock"
	Drift     Kind = "clock-drift"
	Router    Kind = "router-clock"
	Gap       Kind = "visibility-gap"
	Late      Kind = "late-command"
	Torn      Kind = "torn-find"
	Apart     Kind = "torn-upsert"
	Stale     Kind = "stale-read"
	Drop      Kind = "drop-notifications"
	Delay     Kind = "delay-notifications"
	Duplicate Kind = "duplicate-notifications"
	FailWatch Kind = "fail-stream"
	Forget    Kind = "lose-history"
	Unlock    Kind = "unlock"
	Conflict  Kind = "write-conflict"
	Expire    Kind = "ttl-pass"
	KeepOn    Kind = "ttl-pause"
	Delete    Kind = "delete-events"
	Resign    Kind = "delete-subscriptions"
	DropIndex Kind = "drop-indexes"

	SlowDatabase    Kind = "slow-database"
	PartialBatch    Kind = "partial-batch"
	ClusterTimeJump Kind = "cluster-time-jump"

	Failover Kind = "failover"
	Rollback Kind = "failover-rollback"
	Lag      Kind = "replication-lag"

	RedisFailover    Kind = "redis-failover"
	PostgresFailover Kind = "postgres-failover"

	Terminate    Kind = "terminate"
	HalfOpen     Kind = "half-open"
	SplitPacket  Kind = "split-packet"
	ShortBatches Kind = "short-batches"
	TornWrite    Kind = "torn-write"
	PartialWrite Kind = "partial-write"

	// LoseRequest is LoseCall under the name that the backends use.
	LoseRequest = LoseCall
)

// Position is where around a point a fault is injected.
type Position string

const (
	// Before the operation is applied: nothing of it happened.
	Before Position = "before"
	// Unanswered: it was applied, and the caller has not seen the reply.
	Unanswered Position = "unanswered"
	// After the caller has seen the reply, and before it does anything else.
	After Position = "after"
)

// Positions lists them in order.
var Positions = []Position{Before, Unanswered, After}

// Entry describes one kind of fault.
type Entry struct {
	Kind Kind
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
	// Stream says that occurrences count the notifications of a process, not its calls at a point.
	Stream bool
	// Breaks says which guarantee the fault breaks by itself; such faults are only for scenarios
	// that say so.
	Breaks string
	// Shrinks says how a plan with the fault is made simpler.
	Shrinks string
	// Alias is a second name that plans may use.
	Alias string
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
	{Kind: Refuse, Alias: "refuse", What: "the server rejects every command at this point",
		Positions: []Position{Before}, Span: "for", Shrinks: "remove; first occurrence"},
	{Kind: Conflict, What: "abort one write with WriteConflict or serialization_failure",
		Positions: []Position{Before}, Shrinks: "remove; first occurrence"},
	{Kind: Expire, What: "run the TTL monitor now",
		Positions: Positions, Shrinks: "remove; first occurrence"},
	{Kind: KeepOn, What: "pause the TTL monitor",
		Positions: Positions, Span: "for", Shrinks: "remove; first occurrence"},
	{Kind: Delete, What: "delete the events that all their groups have discovered",
		Positions: Positions, Shrinks: "remove; first occurrence"},
	{Kind: Resign, What: "an operator deletes all subscriptions, with their cursors",
		Positions: Positions, Shrinks: "remove; first occurrence"},
	{Kind: DropIndex, What: "an operator drops all non-unique indexes",
		Positions: Positions, Shrinks: "remove; first occurrence"},
	{Kind: Partition, What: "cut the process off from the network",
		Positions: []Position{Before, Unanswered}, Span: "for", Shrinks: "remove; first occurrence"},
	{Kind: SetClock, What: "skew the wall clock of the process, also across restarts",
		Positions: []Position{Before, After}, Span: "by", Signed: true, Shrinks: "remove; first occurrence"},
	{Kind: Drift, What: "run the clocks and timers of the process fast or slow",
		Positions: []Position{Before, After}, Span: "gained in an hour", Signed: true, Most: 5 * time.Minute, Shrinks: "remove; first occurrence"},
	{Kind: Router, What: "skew the clock of the mongos that the process uses",
		Positions: []Position{Before, After}, Span: "by", Signed: true, Shrinks: "remove; first occurrence"},
	{Kind: Gap, What: "the server takes the timestamp of a write now, and makes the write visible later",
		Positions: []Position{Before}, Span: "visible after", Shrinks: "remove; first occurrence"},
	{Kind: Late, What: "break the connection, and apply the command later",
		Positions: []Position{Before}, Span: "runs after", Most: time.Minute, Shrinks: "remove; first occurrence"},
	{Kind: Torn, What: "others run between two documents of a find",
		Positions: []Position{Before}, Span: "for", Shrinks: "remove; first occurrence"},
	{Kind: Apart, What: "others run between an upsert's miss and its insert",
		Positions: []Position{Before}, Span: "for", Shrinks: "remove; first occurrence"},
	{Kind: Stale, What: "a secondary that lags answers the read, if its read preference allows that",
		Positions: []Position{Before}, Span: "behind by", Breaks: "reads from secondaries", Shrinks: "remove; first occurrence"},
	{Kind: Drop, What: "drop change-stream notifications", Stream: true, Shrinks: "remove; first occurrence"},
	{Kind: Delay, What: "hold change-stream notifications back", Stream: true, Span: "for", Shrinks: "remove; first occurrence"},
	{Kind: Duplicate, What: "deliver change-stream notifications twice", Stream: true, Shrinks: "remove; first occurrence"},
	{Kind: FailWatch, What: "break the change stream", Stream: true, Shrinks: "remove; first occurrence"},
	{Kind: Forget, What: "the oplog loses the resume point (ChangeStreamHistoryLost)", Stream: true,
		Shrinks: "remove; first occurrence"},
	{Kind: SlowDatabase, What: "delay every reply of MongoDB to the process by the span, for a hundred spans",
		Positions: []Position{Before}, Span: "each reply takes", Most: time.Minute, Shrinks: "remove; first occurrence"},
	{Kind: PartialBatch, What: "apply a batch of the engine to its first count documents only (default 1); the caller gets a network error",
		Positions: []Position{Before}, Shrinks: "remove; first occurrence"},
	{Kind: ClusterTimeJump, What: "move MongoDB's cluster time ahead, as a primary with a fast clock does; its seconds then stand still",
		Positions: []Position{Before}, Span: "ahead by", Most: 365 * 24 * time.Hour, Shrinks: "remove; first occurrence"},
	{Kind: Failover, Alias: "stepdown", What: "the primary steps down",
		Positions: []Position{Before, Unanswered}, Span: "elected after", Shrinks: "remove; first occurrence"},
	{Kind: Rollback, What: "isolate the primary, elect another, and roll back the unreplicated writes",
		Positions: []Position{Before, Unanswered}, Span: "elected after", Shrinks: "remove; first occurrence"},
	{Kind: Lag, What: "delay majority commits",
		Positions: []Position{Before, Unanswered}, Span: "for", Shrinks: "remove; first occurrence"},
	{Kind: Unlock, What: "an operator unlocks every locked attempt by hand, although its worker lives",
		Positions: Positions, Breaks: "at-most-once", Shrinks: "remove; first occurrence"},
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
	{Kind: ShortBatches, What: "the cursor returns one document a batch, and sees later writes",
		Positions: []Position{Before}, Shrinks: "remove; first occurrence"},
	{Kind: TornWrite, What: "others run after the first document of a write of many",
		Positions: []Position{Before}, Span: "for", Shrinks: "remove; first occurrence"},
	{Kind: PartialWrite, What: "updateMany or deleteMany is interrupted after its first document",
		Positions: []Position{Before}, Shrinks: "remove; first occurrence"},
}

// Lookup returns the entry of a kind.
func Lookup(kind Kind) (Entry, bool) {
	for _, table := range [][]Entry{Catalogue, UserCode} {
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

// Fault is one thing that goes wrong, once.
type Fault struct {
	Kind    Kind
	Process string // its name in the world
	Point   string // where, for faults that are injected at a point
	// Occurrence counts the process's visits to the point, or its notifications, from 1.
	Occurrence int
	Position   Position
	Span       time.Duration
	// Count is how many notifications in a row are concerned, or how many writes are lost. All
	// means every one from Occurrence on.
	Count int
}

// SlowSpans is how many times its span a SlowDatabase fault lasts.
const SlowSpans = 100

// AnyProcess, as Fault.Process, is whichever process gets there; occurrences then count over all of
// them.
const AnyProcess = "any"

// All, as Fault.Count, means every notification from Fault.Occurrence on.
const All = -1

// ErrInvalid is wrapped by every error about a fault or plan that cannot be.
var ErrInvalid = errors.New("faults: invalid")

// Validate returns an error that names the field, its value and what is allowed.
func (f Fault) Validate() error {
	entry, known := Lookup(f.Kind)
	switch {
	case !known:
		return fmt.Errorf("%w: kind %q; allowed: %s", ErrInvalid, f.Kind, kinds())
	case f.Process == "":
		return fmt.Errorf("%w: %s: process is empty; allowed: a process of the world", ErrInvalid, f.Kind)
	case f.Occurrence < 1:
		return fmt.Errorf("%w: %s: occurrence %d; allowed: 1 and more", ErrInvalid, f.Kind, f.Occurrence)
	case f.Span < 0 && !entry.Signed:
		return fmt.Errorf("%w: %s: span %v; allowed: not negative", ErrInvalid, f.Kind, f.Span)
	case entry.Most > 0 && max(f.Span, -f.Span) > entry.Most:
		return fmt.Errorf("%w: %s: span %v; allowed: up to %v", ErrInvalid, f.Kind, f.Span, entry.Most)
	case f.Span != 0 && entry.Span == "":
		return fmt.Errorf("%w: %s: span %v; allowed: none for this kind", ErrInvalid, f.Kind, f.Span)
	case f.Span == 0 && entry.Span != "" && entry.Zero == "":
		return fmt.Errorf("%w: %s: span 0; allowed: a duration that is not zero", ErrInvalid, f.Kind)
	}
	if entry.Stream {
		if f.Count != All && f.Count < 1 {
			return fmt.Errorf("%w: %s: count %d; allowed: all (-1), or 1 and more", ErrInvalid, f.Kind, f.Count)
		}
		return nil
	}
	if f.Point == "" {
		return fmt.Errorf("%w: %s: point is empty; allowed: an injection point, such as driver.update or attempt.claim", ErrInvalid, f.Kind)
	}
	if method, driver := strings.CutPrefix(f.Point, "driver."); driver && faultspec.Suggest(method) != "" {
		return fmt.Errorf("%w: %s: point %q; allowed: driver. and a command of MongoDB%s", ErrInvalid, f.Kind, f.Point, faultspec.Suggest(method))
	}
	if !slices.Contains(entry.Positions, f.Position) {
		return fmt.Errorf("%w: %s: position %q; allowed: %v", ErrInvalid, f.Kind, f.Position, entry.Positions)
	}
	return nil
}

func kinds() string {
	var names []string
	for _, entry := range slices.Concat(Catalogue, UserCode) {
		names = append(names, string(entry.Kind))
	}
	return strings.Join(names, ", ")
}
