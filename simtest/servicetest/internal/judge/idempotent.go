package judge

// HTTP asks of a repeated DELETE or PUT only that it has no further effect, and lets its answer
// differ (RFC 9110, 9.2.2). So such an answer is no difference if the data and the outside calls
// are those of some order.

import (
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
)

// hasAllowedAnswer reports whether a step is such a request, and is accepted or told that its work
// is done already.
func hasAllowedAnswer(s observed.Step) bool {
	switch refusal := s.Answer.Refusal; s.Request.Method {
	case http.MethodDelete:
		return s.Answer.IsAccepted || refusal == http.StatusNotFound || refusal == http.StatusGone
	case http.MethodPut:
		return s.Answer.IsAccepted || refusal == http.StatusPreconditionFailed
	}
	return false
}

// isRepeat holds for two deletions of one resource, whoever sends them. Two PUTs must be equal: if
// both are accepted where an order refuses one, a user's update is lost.
func isRepeat(a, b observed.Request) bool {
	if a.Method == http.MethodDelete {
		pathOf := func(r observed.Request) string {
			path, _, _ := strings.Cut(r.Target, "?")
			return path
		}
		return b.Method == a.Method && pathOf(a) == pathOf(b)
	}
	return a.Method == b.Method && a.Target == b.Target && a.Body == b.Body && maps.EqualFunc(a.Header, b.Header, slices.Equal)
}

func isOfAnswer(d outcome.Difference) bool {
	return d.Kind == outcome.OtherAnswer || d.Kind == outcome.OtherReply
}

// isAllowedRepeat reports whether the two requests differ from some order in nothing else.
func (o overlap) isAllowedRepeat() bool {
	a, b := o.race.Held, o.race.Rival
	hasOnlyAnswers := func(from outcome.Outcome) bool { return len(filter(from, isOfAnswer)) == len(from) }
	return isRepeat(a.Request, b.Request) && hasAllowedAnswer(a) && hasAllowedAnswer(b) &&
		(a.Answer.IsAccepted || b.Answer.IsAccepted) && slices.ContainsFunc(o.fromOrders, hasOnlyAnswers)
}

// withoutAllowedRetries returns nil if all differences are the answers to such retries, and the
// failure of a flow that has not expected them.
func withoutAllowedRetries(all outcome.Outcome, steps []observed.Step) outcome.Outcome {
	isOfRetry := func(d outcome.Difference) bool {
		return d.Kind == outcome.OtherAnswer && slices.ContainsFunc(steps, func(s observed.Step) bool {
			isRetried := slices.ContainsFunc(s.Copies, func(c observed.Copy) bool { return c.Tries > 1 })
			return s.Name == d.Subject && isRetried && !s.Answer.IsAccepted && hasAllowedAnswer(s)
		})
	}
	isOther := func(d outcome.Difference) bool { return !isOfRetry(d) && d.Kind != outcome.FlowFails }
	if slices.ContainsFunc(all, isOfRetry) && !slices.ContainsFunc(all, isOther) {
		return nil
	}
	return all
}

// ensuresOneRecord reports whether two accepted requests only make sure that some records exist, as
// by an insert that skips a duplicate, and have written no more than an order does. Only the
// wording of a success can then differ, such as "thank you" in place of "already subscribed".
func (o overlap) ensuresOneRecord() bool {
	writes := o.race.Writes(o.race.Calls)
	isNoAddition := func(d outcome.Difference) bool { return d.Kind != outcome.HasAnother && !isOfAnswer(d) }
	return len(writes) > 0 && !o.some(request.hasNewAnswer) && slices.ContainsFunc(o.orders, func(r *Reference) bool {
		if r.Alone == nil || r.Plain.Race.Accepted() < 2 || !maps.Equal(writes, r.Plain.Race.Writes(r.Plain.Calls)) {
			return false
		}
		return !slices.ContainsFunc(r.Form.Compare(nil, r.Start, r.Alone), isNoAddition)
	})
}
