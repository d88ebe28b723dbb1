package protocol

import "time"

// Never is the last day of the year 9999, in milliseconds since 1970.
const Never = 253_402_214_400_000

// Timing bounds that the engine guarantees and the invariants check.
const (
	// VisibilitySeconds is how long cursors stay behind an event's timestamp.
	VisibilitySeconds = 5
	// StuckWindow replaces VisibilitySeconds, in elapsed time, while cluster time is ahead of real
	// time. Publishers check their writes against it, so all releases that share a database must
	// agree on it.
	StuckWindow = 2 * time.Minute
	// DefaultLegacyWindow is the default of engine.Options.LegacyWindow.
	DefaultLegacyWindow = 10 * time.Minute
	// AuditWindow is how late an event may become visible, for polling to find it although its
	// publisher has died. The audit stays that far behind cluster time.
	AuditWindow = 2 * time.Minute
	// AuditInterval is how much further the audit may fall behind.
	AuditInterval = time.Minute
	// MinAuditedRetention is the shortest retention of history with which a group has an audit.
	MinAuditedRetention = time.Hour
	// MaxDiscoveryDelay is how long a replica may leave a new event to the others.
	MaxDiscoveryDelay = 250 * time.Millisecond
	// MaxSuccessDelay is how long a handler's success may wait to be recorded in a batch.
	MaxSuccessDelay = 25 * time.Millisecond
	// MaxEndingDelay is how long a succeeded delivery may wait to be completed in a batch.
	MaxEndingDelay = 50 * time.Millisecond
	// CandidateLifetime is how long batched claims pick from the result of one scan.
	CandidateLifetime = time.Second
	// BackgroundTimeout is how long the engine first waits for the answer to a command of its own.
	BackgroundTimeout = 10 * time.Second
	// CloseGrace is how long Close waits for the handlers that it has cancelled.
	CloseGrace = time.Second
	// CollectInterval is the longest time between two passes of the collector.
	CollectInterval = 5 * time.Minute
	// PassesPerRetention is how many passes of the collector an engine asks for within its shortest
	// retention, or within the TTL of an older publisher, if that makes them more frequent than
	// CollectInterval.
	PassesPerRetention = 8
	// MaxReviewWait bounds the time after which the collector reviews a held event again. That time
	// is half of the event's age.
	MaxReviewWait = 30 * 24 * time.Hour
	// RetryDeadline is how long an operator's retry may take to reopen a delivery. Its event is
	// kept for that long.
	RetryDeadline = 5 * time.Minute
	// DeployWindow is how long a deploy may take: new groups that start within it get the same
	// events, and an event that cannot be decoded is retried for that long.
	DeployWindow = 15 * time.Minute
	// SweepLeases is the number of lock timeouts between scans for rare work, such as legacy
	// events.
	SweepLeases = 4
)
