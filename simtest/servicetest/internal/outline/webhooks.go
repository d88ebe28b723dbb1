package outline

// When an outside host could first have sent a webhook. A client's own request may have the same
// ID, so only the test can say which steps are webhooks.

import (
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
)

// Issue is the answer of an outside host that has made a webhook possible.
type Issue struct {
	At history.Moment
	// values has all that the hosts know by then.
	values []string
	// isOfID says that the issued word looks like an ID, unlike "paid" or 17.
	isOfID bool
}

// IssueOf reports whether a request has a word that a host has made up for the work of a step.
func IssueOf(replies []observed.HostReply, step, webhook observed.Step) (Issue, bool) {
	carried := wordsOf(webhook.Request.Target + " " + webhook.Request.Body)
	var latest Issue
	var known []string
	for _, reply := range replies {
		known = append(known, wordsOf(reply.Asked)...)
		answered := wordsOf(reply.Body)
		issued := slices.DeleteFunc(slices.Clone(answered), func(word string) bool {
			return slices.Contains(known, word) || !slices.Contains(carried, word)
		})
		known = append(known, answered...)
		// A webhook with the IDs of a customer and of a payment needs both.
		if len(issued) > 0 && reply.At.Event < webhook.Released().Event {
			latest = Issue{reply.At, known, slices.ContainsFunc(issued, isID)}
		}
	}
	return latest, step.Released().Event < latest.At.Event
}

func isID(word string) bool {
	const minDigits = 6 // a shorter number is more likely an amount
	if isNumber(word) {
		return len(word) >= minDigits
	}
	return strings.Contains(state.General(word), "*") && !observed.Timestamp.MatchString(word)
}

// issue reports whether the later request has an ID that was issued for the earlier one.
func (p pair) issue() (Issue, bool) {
	issue, ok := IssueOf(p.hostReplies, p.earlier.Step, p.later.Step)
	isOfAnother := slices.ContainsFunc(p.between, func(s Step) bool { return s.Released().Event < issue.At.Event })
	return issue, ok && !isOfAnother
}

func (p pair) asWebhook() (Race, bool) {
	issue, ok := p.issue()
	if !ok || p.sleeps() || p.needs(p.later, append([]Step{p.earlier}, p.between...), issue.values) {
		return Race{}, false
	}
	r := raceOf(p.earlier, p.later, false)
	r.IsWebhook = true
	r.Meetings = []Meeting{AtEarlier}
	return r, true
}

// PossibleWebhooks lists the routes that could come early if they were webhooks. likely has those
// with a word that looks like an ID.
func (o Outline) PossibleWebhooks() (possible, likely []string) {
	for _, p := range o.pairs(mayRace) {
		if _, ok := p.asWebhook(); !ok || slices.Contains(possible, p.later.Route) {
			continue
		}
		possible = append(possible, p.later.Route)
		if issue, _ := p.issue(); issue.isOfID {
			likely = append(likely, p.later.Route)
		}
	}
	return possible, likely
}

// Routes lists those of the steps and the reads.
func (o Outline) Routes() (routes []string) {
	for _, s := range o.requests() {
		if !slices.Contains(routes, s.Route) {
			routes = append(routes, s.Route)
		}
	}
	return routes
}
