package invariant

import (
	"slices"
	"strings"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// advice is the retry advice that a handler gave with engine.Permanent or engine.RetryAfter.
type advice struct {
	permanent, hasDelay bool
	delay               time.Duration
}

func storedAdvice(failure bson.D) advice {
	return advice{
		permanent: document.Get(failure, "permanent") == true,
		hasDelay:  document.Has(failure, "retryAfterMs"),
		delay:     time.Duration(integer(failure, "retryAfterMs")) * time.Millisecond,
	}
}

// parseAdvice reads the advice that workload handlers repeat in their error messages.
func parseAdvice(message string) (a advice, known bool) {
	_, text, known := strings.Cut(message, protocol.AdviceMark)
	delay, err := time.ParseDuration(text)
	return advice{text == "never", err == nil, delay}, known
}

// isHold reports whether the advice makes an ordered head wait for an operator.
func (a advice) isHold() bool { return a.hasDelay && a.delay > 50*365*24*time.Hour }

// timeoutsToGiveUp is how many default timeouts in a row the manual allows.
const timeoutsToGiveUp = 3

// checkAdvice requires that a failure is stored as final, or with a delay, only if its handler has
// asked for that or the manual says so. The other checks of I6 go by what is stored. This one needs
// a workload that repeats its advice in its errors, and says what it has subscribed with.
func checkAdvice(s *State, failed *Attempt, process int) {
	sub := s.SubscriptionOf(failed.Group, failed.Topic)
	options, isKnown := s.asked.subscribed[subscriber{process, failed.Group, failed.Topic}]
	if !isKnown || sub == nil || !slices.Contains([]string{"handler_error", "handler_timeout", "worker_lost"}, failed.Code) {
		return
	}
	var asked advice
	h := s.currentHandler(failed)
	if h != nil {
		asked, isKnown = parseAdvice(h.Error)
		if !isKnown && s.guards != nil { // the error may be the guard's own, with advice of its own
			return
		}
	}
	attempts := s.AttemptsOf(failed.DeliveryID)
	recent := attempts[max(0, len(attempts)-timeoutsToGiveUp):]
	keepsTimingOut := options.Timeout == 0 && len(recent) == timeoutsToGiveUp &&
		!slices.ContainsFunc(recent, func(a *Attempt) bool { return a.Code != "handler_timeout" })
	isAllowed := func(p Policy) bool {
		switch isEndless := p.MaxRetries == noRetryLimit; {
		case !keepsTimingOut || asked.permanent || (isEndless && !sub.Ordered):
			return failed.advice == asked || (failed.Code != "handler_error" && failed.advice == advice{})
		case failed.advice == asked && s.recentlyFaulted(process, s.Now): // it could not read the earlier attempts
			return true
		case isEndless:
			return failed.advice.isHold()
		}
		return failed.advice.permanent
	}
	s.checked()
	if !slices.ContainsFunc(s.policies(sub, process), isAllowed) {
		s.Violate("expected the retry after attempt %d of delivery %s (%s) to follow its handler and its options; saw it stored with %+v",
			failed.Number, failed.DeliveryID, failed.Code, failed.advice)
	}
}
