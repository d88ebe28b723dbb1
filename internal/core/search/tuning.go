package search

// The constants that steer a search. .ci/search-benchmark measures a change of one. It counts the
// runs to the first failure, so it cannot see the bounds that keep a complete search short.

import "time"

// The weights of two sources; the others weigh 1 each. A run with many faults reaches several call
// sites, so it pays even in a small world.
const singlesWeight, manyFaultsWeight = 3, 6

// maxPauses bounds the pauses of a random plan, by the number of visits that it can choose from. A
// large program has hundreds of lines to try, and few runs.
func maxPauses(visits int) int { return min(3+visits/256, 24) }

// quotas returns how many plans of the random sources and of the follow-ups make a search complete.
func quotas(runs, singles int) (schedules, many, followUps int) {
	return 2 * runs, min(runs, 1) * max(runs/2, singles/16), 2 * runs
}

// lag returns how many plans may be running when the next is chosen. A plan depends only on the
// results before those, so the sequence is the same on any number of cores.
func lag(started int) int { return min(8+started/4, 128) }

const (
	// MaxFailures is the number of failing runs, or of causes, that ends a search.
	MaxFailures = 10
	// After the first failure the search goes on briefly, since other invariants may fail too.
	runsAfterFailure, timeAfterFailure = 64, time.Second
	// variedFactor multiplies the quotas for a generated workload: no enumeration covers its
	// choices.
	variedFactor = 20

	// An overlap is cheap and aimed, so there are overlapsPerRun for each of Options.Runs.
	overlapsWeight, overlapsPerRun = 3, 10
	// One in rebaseEvery random workloads is probed too, since its settings and arguments may start
	// other goroutines. Of the overlaps that an earlier one has had, it gets only maxRepeated.
	rebaseEvery, maxRepeated = 12, 8
	// A probe idles for shortProbe. If that takes fewer than maxProbeVisits, another idles for
	// longProbe. They reach timers of a minute and of ten.
	shortProbe, longProbe, maxProbeVisits = 65 * time.Second, 605 * time.Second, 5000
	// maxTimers bounds the instants of one probe at which operations meet a timer.
	maxTimers = 3

	// workloadShare is how many single faults go to the workload for each one in the start-up. Most
	// calls of a service are handshakes and migrations, but its users' data is at risk later.
	workloadShare = 3
	// maxInShutdown bounds the faults after the workload is done, which few invariants can notice.
	maxInShutdown = 12
	// minStartUp is the fewest calls that count as a start-up. Fewer cost a search nothing, and are
	// as likely the work itself.
	minStartUp = 9

	// A loop yields hundreds of sites that are all alike. These bound the visits to one line that
	// get single faults; random plans reach the others.
	maxFileVisits     = 16
	maxAccessesOfLine = 4
	maxSimilarWaits   = 3
	maxWaitsOfProcess = 12
	maxVisitsOfLine   = 3 // to a lock, channel or atomic
	// Every such line of the subject gets a pause, and later visits while there are fewer than
	// maxOwnPauses. Its libraries have many more lines, and fewer bugs.
	maxOwnPauses, maxLibraryPauses = 120, 8
	// sampledVisits is how many visits to a line, spread over the run, random pauses choose from.
	sampledVisits = 16
	// A random pause is the longest one, halved fewer times than this. That reaches down to 23 ms,
	// so a pause can end between two ticks or timeouts.
	pauseHalvings = 9
	// maxExtraVisits is how many visits to a point, beyond those of the fault-free run, count as
	// recovery. Later ones are most likely polls.
	maxExtraVisits = 3

	// An outage lasts a few seconds, and the workload must make progress between two of them.
	maxOutages, outageSpacing = 12, 4 * time.Second
	// Faults at call sites fill a run up to faultsPerRun. With more, the workload gets nowhere.
	faultsPerRun = 8
	// Outages alone fill a long run, so some runs have none.
	noOutagesOneIn = 3
	// Most random plans hit one member of a cluster, but some bugs need faults at several.
	allMembersOneIn = 4
)
