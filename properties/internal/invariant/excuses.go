package invariant

// Excuse is a reason for which an invariant leaves a case unjudged. A verdict counts each use.
type Excuse struct {
	Name string
	// Sentence is the statement of the manual that allows it, and Page the file that has that.
	Sentence, Page string
}

// Excuses lists every Excuse. Each use of one needs a row in checkers/excuses_test.go, with a case
// that it excuses and a case just beyond its bound, which it must not excuse.
var Excuses []Excuse

func excuse(name, page, sentence string) Excuse {
	Excuses = append(Excuses, Excuse{name, sentence, page})
	return Excuses[len(Excuses)-1]
}

const (
	engineManual = "docs/engine/README.md"
	checksManual = "properties/README.md"
)

var (
	byFault = excuse("fault", engineManual,
		"A crash, two failed calls within one lease, or an outage of a third of `LockTimeout` can cost a process its leases")
	byStall     = excuse("stall", engineManual, "So can an overloaded machine")
	byFreeze    = excuse("freeze", engineManual, "A process that is paused cannot cancel its handlers, or obey `Close`, until it runs again")
	byClock     = excuse("clock ahead", "docs/engine/timing.md", "A new primary whose clock is ahead expires leases early")
	byLostLease = excuse("lost lease", engineManual, "A handler that has lost its lease can overlap the next one")
	byLateEvent = excuse("late event", engineManual,
		"An event that takes five seconds or more to become visible can be delivered out of order")
	byLegacyScan = excuse("legacy scan", "docs/engine/compatibility.md",
		"Events of Pulse before 4.4 are ordered only among themselves, by their publishers' clocks")
	byOption      = excuse("option", engineManual, "Only an operator, or an option of that group which asks for a loss, changes that")
	byForeignTTL  = excuse("TTL of Pulse", "docs/engine/compatibility.md", "Pulse's events have a TTL")
	byLongPublish = excuse("long publication", engineManual,
		"An event can run again if its `Publish` lasts longer than `HistoryRetention`")
	byHand = excuse("change by hand", "docs/engine/operating.md", "Do not delete subscriptions, or remove leases by hand")

	// Package guards uses these by their names.
	_ = excuse("pause", checksManual, "This holds unless one is paused beyond its lease")
	_ = excuse("lost claim", checksManual, "ignores cancellation or loses its transaction")
	_ = excuse("data loss", checksManual, "or the store loses data")
	_ = excuse("known window", checksManual,
		"This holds unless the handler crashes or fails between the effect and storing its result")

	// These two are limits of the checks, and not of the engine.
	byInexactTime = excuse("inexact times", checksManual, "Its times come from several real clocks")
	byStepLimit   = excuse("step limit", checksManual, "I15 gives up on a delivery with too many overlapping operations")
)
