package outline

// The races of a flow between any two of its requests.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
)

// FurtherRaces lists those that Races lacks, the most promising first. A race without Meetings
// cannot be played. webhooks has routes.
func (o Outline) FurtherRaces(webhooks []string) (all []Race) {
	for _, read := range o.Reads { // a step has a row for its copies
		if mayRace(read) {
			twice := raceOf(read, read, false)
			twice.Meetings = []Meeting{AtEarlier}
			all = append(all, twice)
		}
	}
	for _, p := range o.pairs(mayRace) {
		all = append(all, p.races(webhooks)...)
	}
	for i, r := range all {
		isUnplayedPair := r.Meetings == nil && hasWindow(r.Rival)
		if !hasWindow(r.Held) && !isUnplayedPair {
			all[i].WithHandling = nil
		}
	}
	return ranked(slices.DeleteFunc(all, func(r Race) bool { return !r.conflicts() }), o.requests())
}

func (o Outline) pairs(takesPart func(Step) bool) (all []pair) {
	requests := o.requests()
	needs := o.dependencies()
	for i, earlier := range requests {
		for k := i + 1; k < len(requests); k++ {
			if takesPart(earlier) && takesPart(requests[k]) {
				all = append(all, pair{o, needs, earlier, requests[k], requests[i+1 : k]})
			}
		}
	}
	return all
}

// mayRace holds for a step, and for a read that writes, as one that fills a cache does.
func mayRace(s Step) bool {
	return !s.Place.IsRead() || slices.ContainsFunc(s.Handling, func(c observed.Call) bool { return c.IsDurable && c.Backend != faultspec.Files })
}

// hasWindow reports whether a rival can come between two calls of a request.
func hasWindow(s Step) bool {
	calls := 0
	for _, c := range s.Handling {
		if len(c.Uses) > 0 || c.IsToHost() {
			calls++
		}
	}
	return calls > 1
}

// pair is two requests of a flow, with those between them.
type pair struct {
	Outline
	dependencies
	earlier, later Step
	between        []Step
}

func (p pair) races(webhooks []string) (all []Race) {
	if slices.Contains(webhooks, p.later.Route) {
		if early, ok := p.asWebhook(); ok {
			return []Race{early}
		}
	}
	needsAnswer := p.usesAnswer()
	if !p.isInRaces(needsAnswer) {
		all = append(all, raceOf(p.earlier, p.later, needsAnswer))
	}
	if !needsAnswer {
		all = append(all, raceOf(p.later, p.earlier, false))
	}
	meetings := p.meetings()
	for i := range all {
		all[i].Meetings = meetings
	}
	if needsAnswer { // that is a guess, so the result has to name the race
		unplayed := raceOf(p.earlier, p.later, false)
		unplayed.WithBackground = nil
		all = append(all, unplayed)
	}
	return all
}

// usesAnswer also holds if the flow takes a host's ID from its own handler, where a real client is
// told it later.
func (p pair) usesAnswer() bool {
	issue, isIssued := p.issue()
	isWaiting := slices.Contains(p.waiting, p.later.Place) && p.earlier.Place == history.Place{Step: p.later.Place.Step - 1}
	return isWaiting || (isIssued && issue.isOfID) || p.needs(p.later, []Step{p.earlier}, nil)
}

// isInRaces does not hold if a read lies between the two. Its assertion may end the flow there
// before the rival is sent.
func (p pair) isInRaces(needsAnswer bool) bool {
	areNeighbours := len(p.between) == 0 && !p.earlier.Place.IsRead() && !p.later.Place.IsRead()
	return areNeighbours && !p.sleeps() && (needsAnswer || !p.needsAnswer(p.later.Place.Step))
}

func (p pair) sleeps() bool {
	return slices.ContainsFunc(p.Pauses, func(pause observed.Pause) bool {
		ends := pause.Ends.Sub(pause.RunBegins)
		return p.earlier.Released().Time < ends && ends <= p.later.Released().Time
	})
}

// meetings leaves out each in which a request that is sent would use an answer that is not real.
func (p pair) meetings() (all []Meeting) {
	if p.sleeps() {
		return nil
	}
	sent, unanswered := []Step{p.later}, []Step{p.earlier}
	for _, s := range p.between {
		if s.Place.IsRead() {
			unanswered = append(unanswered, s)
		} else {
			sent = append(sent, s)
		}
	}
	if len(sent) > 1 && !slices.ContainsFunc(sent, func(s Step) bool { return p.needs(s, unanswered, nil) }) {
		all = append(all, AtLater)
	}
	if !p.needs(p.later, p.between, nil) {
		all = append(all, AtEarlier)
	}
	return all
}

// ranked gives each pair of routes a race before any gets a second. It prefers a webhook, then a
// conflict over an object that few requests touch, unlike a table of sessions, and then requests
// that are near.
func ranked(races []Race, requests []Step) []Race {
	users := map[string]int{}
	for _, s := range requests {
		for object := range TouchedBy(s.Handling, s.Background) {
			users[object]++
		}
	}
	rankOf := func(r Race) []int {
		if r.IsWebhook {
			return nil
		}
		fewest := len(requests)
		for _, objects := range []Touched{r.WithHandling, r.WithBackground} {
			for object := range objects {
				fewest = min(fewest, users[object])
			}
		}
		earlier, later := r.InOrder()
		return []int{fewest, later.Place.Step - earlier.Place.Step}
	}
	slices.SortStableFunc(races, func(a, b Race) int { return slices.Compare(rankOf(a), rankOf(b)) })
	var first, again []Race
	seen := map[[2]string]bool{}
	for _, r := range races {
		routes := [2]string{r.Held.Route, r.Rival.Route}
		if seen[routes] {
			again = append(again, r)
			continue
		}
		seen[routes] = len(r.Meetings) > 0
		first = append(first, r)
	}
	return append(first, again...)
}
