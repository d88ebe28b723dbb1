// Package discovery decides which events get deliveries, and how far a consumer group's cursor may
// move. It does no I/O and reads no clock: a [Pass] asks its [Port] for both.
//
// # Invariant
//
// The cursor never passes a visible event that has neither a delivery nor a pending new stamp.
//
// MongoDB stamps an event before it commits it, so events can become visible out of stamp order.
// Three rules keep the invariant:
//
//  1. The cursor moves only to stamps that were a visibility window old when a scan began, and only
//     if that scan covered everything from the cursor on.
//  2. Newer events get deliveries at once. Each process remembers them, and rescans their range for
//     stragglers. What a crash forgets is found again, and creating a delivery is idempotent.
//  3. An event that takes longer than the window to become visible gets a new stamp. Its publisher
//     checks that. If it cannot, as in a transaction, the event is marked, and discovery checks.
//
// If the publisher dies before its check, the change stream marks the event. If that fails too, the
// invariant is broken, and the audit of package poller repairs it.
//
// While cluster time is stuck, the window is measured in elapsed time instead: see [Clock].
//
// # Terms
//
//	stamp      an event's sequence: the cluster time at which it was written or restamped
//	position   stamp and event ID: the order of scans and of the cursor
//	order key  the first stamp: the order of handlers in an ordered topic
//	frontier   the newest position that this process has seen
//	straggler  an event that appeared at or before the frontier
//	marked     stored with "unsettled": every scan finds it until its stamp is confirmed
//	late       visible a whole window after its stamp
package discovery
