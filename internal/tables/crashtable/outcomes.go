package crashtable

// The words in the cells of every table.

import (
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/history"
)

// Fails is the violation of an invariant that is not the table's, such as a panic. Package history
// has the other outcomes.
const Fails = "fails"

// Meaning explains an outcome.
type Meaning struct{ Outcome, Text string }

// meanings lists the outcomes, the worst first.
var meanings = []Meaning{
	{Fails, "another invariant is violated, as by a panic"},
	{history.Lost, "accepted work is never finished, or is undone"},
	{history.Missing, "a call or a record is missing that a run without faults has"},
	{history.Halted, "a process lives, but takes no more work"},
	{history.Stuck, "a request is never accepted: its key stays blocked, or replays a failure"},
	{history.Endless, "a job is started without end"},
	{history.Unknown, "a handler gets a job that was never enqueued"},
	{history.Unfenced, "the late result of a stale worker has an effect"},
	{history.Forked, "an attempt has two successors"},
	{history.Overlap, "two processes hold one job or lock at once"},
	{history.Evicted, "a healthy holder loses its job or lock"},
	{history.Aborted, "SIGTERM costs a handler its work"},
	{history.Early, "a delayed job starts before its time"},
	{history.Crowded, "a worker runs more jobs than it has slots"},
	{history.Extra, "a job has more attempts than MaxAttempts"},
	{history.Token, "a fencing token does not rise"},
	{history.Stale, "a holder goes on after its lease may have ended"},
	{history.Dropped, "work is never finished, since a fault may have used up its attempts"},
	{history.Twice, "the work is done twice"},
	{history.Restless, "the stored data never stops changing"},
	{history.Differs, "the data or an answer differs from that of a run without faults"},
	{history.Late, "the work goes on, but later than Recovery"},
	{history.Unfilled, "a worker does not use all its slots"},
	{history.Unfreed, "a released lock is handed on only when its lease ends"},
	{history.Retains, "an idle connection keeps a lock or an open transaction"},
	{history.Deadlocks, "overlapping work deadlocks in the database"},
	{history.Errs, "a request gets the status 500 merely because other work overlaps it"},
	{history.Spins, "a process repeats a call without a pause"},
	{history.Leaks, "a process piles up connections"},
	{history.Slow, "work waits much longer after the fault than without it"},
	{history.Lingers, "a process does not exit after SIGTERM"},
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
