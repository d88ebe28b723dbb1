package crashtable

// The words in the cells of every table.

import (
	"slices"
	"strings"
)

// The outcomes.
const (
	// Fails is the violation of an invariant that is not the table's, such as a panic.
	Fails = "fails"
	// Lost and Halted say that progress was overdue: of the work that the fault has hit, and of
	// later work. Late replaces them if a longer run shows that progress does come.
	Lost   = "lost"
	Halted = "halted"
	Late   = "late"

	// Stuck is overdue too: a request that is never accepted.
	Stuck = "stuck"

	Endless  = "endless"
	Unknown  = "unknown"
	Unfenced = "unfenced"
	Forked   = "forked"
	Overlap  = "overlap"
	Evicted  = "evicted"
	Aborted  = "aborted"
	Early    = "early"
	Crowded  = "crowded"
	Extra    = "extra"
	Token    = "token"
	Stale    = "stale"
	Dropped  = "dropped"
	Twice    = "twice"
	Unfilled = "unfilled"
)

// Meaning explains an outcome.
type Meaning struct{ Outcome, Text string }

// meanings lists the outcomes, the worst first.
var meanings = []Meaning{
	{Fails, "another invariant is violated, as by a panic"},
	{Lost, "accepted work is never finished"},
	{Halted, "a process lives, but takes no more work"},
	{Stuck, "a request is never accepted: its key stays blocked, or replays a failure"},
	{Endless, "a job is started without end"},
	{Unknown, "a handler gets a job that was never enqueued"},
	{Unfenced, "the late result of a stale worker has an effect"},
	{Forked, "an attempt has two successors"},
	{Overlap, "two processes hold one job or lock at once"},
	{Evicted, "a healthy holder loses its job or lock"},
	{Aborted, "SIGTERM costs a handler its work"},
	{Early, "a delayed job starts before its time"},
	{Crowded, "a worker runs more jobs than it has slots"},
	{Extra, "a job has more attempts than MaxAttempts"},
	{Token, "a fencing token does not rise"},
	{Stale, "a holder goes on after its lease may have ended"},
	{Dropped, "a job is never finished, since a fault has used up its attempts"},
	{Twice, "the work is done twice"},
	{Late, "the work goes on, but later than Recovery"},
	{Unfilled, "a worker does not use all its slots"},
}

// rank is greater for a worse outcome, and 0 for none.
func rank(outcome string) int {
	i := slices.IndexFunc(meanings, func(m Meaning) bool { return m.Outcome == outcome })
	if i < 0 {
		return 0
	}
	return len(meanings) - i
}

// listOutcomes names each once, the worst first.
func listOutcomes(outcomes []string) string {
	slices.SortFunc(outcomes, func(a, b string) int { return rank(b) - rank(a) })
	return strings.Join(slices.Compact(outcomes), ", ")
}

// neverEnds reports whether an outcome is a wait that has not ended.
func neverEnds(outcome string) bool { return outcome == Lost || outcome == Halted || outcome == Stuck }
