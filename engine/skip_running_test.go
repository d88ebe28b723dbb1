package engine_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/operate"
	"github.com/fencepost-sim/fencepost/sim"
)

var skipIfItFails = operate.Request{By: "oncall", Reason: "a bad event", IfItFails: true}

// slowHead subscribes a handler that takes a while for the event "head" and then has the result,
// and publishes that event and one behind it. It returns the head once that runs.
func (s *fixture) slowHead(options engine.SubscribeOptions, takes time.Duration, result error) (head operate.Ref, order *[]string) {
	eng, order := s.engine(quietly("billing")), new([]string)
	s.subscribe(eng, options, func(ctx context.Context, event engine.Event[string]) error {
		*order = append(*order, event.Data)
		if event.Data != "head" {
			return nil
		}
		_ = s.pause(context.WithoutCancel(ctx), takes)
		*order = append(*order, "end")
		return result
	})
	head.EventID = s.publish(eng, "head", "next")[0]
	s.until("the head runs", func() bool { return len(*order) > 0 })
	return head, order
}

func (s *fixture) detailOf(ref operate.Ref) operate.Detail {
	s.Helper()
	detail, err := s.operator().Show(s.ctx, ref)
	s.want("Show", err, nil)
	return detail
}

func TestASkipOfARunningHeadTakesEffectWhenItFails(t *testing.T) {
	declined := errors.New("declined")
	for _, options := range []engine.SubscribeOptions{{}, {RetryDelay: engine.NoDelay}, {OrderByKey: true}} {
		for _, result := range []error{declined, engine.Permanent(declined), engine.Snooze(0), nil} {
			t.Run(fmt.Sprint(options.OrderByKey, options.RetryDelay, result), func(t *testing.T) {
				runInVirtualTime(t, sim.Config{}, func(s *fixture) {
					head, order := s.slowHead(options, 20*time.Second, result)
					_, err := s.operator().Skip(s.ctx, head, onCall)
					s.want("a plain skip is refused", errors.Is(err, operate.ErrRefused), true)
					for _, want := range []string{"1 0 true <nil>", "0 1 true <nil>"} {
						r, err := s.operator().Skip(s.ctx, head, skipIfItFails)
						s.want("Skip", fmt.Sprint(r.Changed, r.Unchanged, r.IfItFails, err), want)
					}
					s.wait(21 * time.Second)
					s.want("calls", fmt.Sprint(*order), "[head end next]")
					detail := s.detailOf(head)
					if result == nil {
						s.want("the head", fmt.Sprintln(detail.State, len(detail.Actions)), "succeeded 0\n")
						return
					}
					s.want("the head", fmt.Sprintln(detail.State, len(detail.Actions), detail.Attempts[0].Error.Code), "skipped 1 handler_error\n")
					s.done(s.operator().Retry(s.ctx, head, onCall))
					s.wait(10 * time.Second)
					s.want("calls after a retry", fmt.Sprint(*order), "[head end next head]")
				})
			})
		}
	}
}

func TestASkipOfARunningHeadSurvivesAFailedWrite(t *testing.T) {
	for _, step := range []string{"attempt.fail", "attempt.retry", "delivery.fail"} {
		for _, fault := range []string{"lose-request position=before", "lose-reply position=unanswered", "refuse-commands position=before span=40s"} {
			plan := fmt.Sprintf("fault %s process=test point=%s", fault, step)
			runInVirtualTime(t, withPlan(t, plan), func(s *fixture) {
				head, order := s.slowHead(engine.SubscribeOptions{RetryDelay: engine.NoDelay}, 2*time.Second, errors.New("declined"))
				s.done(s.operator().Skip(s.ctx, head, skipIfItFails))
				s.wait(3 * time.Minute)
				s.want(plan, fmt.Sprint(*order, s.detailOf(head).State), "[head end next]skipped")
				s.want("faults that have not fired", len(s.platform.(*virtualPlatform).world.Unstruck()), 0)
			})
		}
	}
}

// Each delay puts the skip at another moment of an attempt, or of the writes between two.
func TestASkipOfAHeadThatKeepsFailingIsNeverRefused(t *testing.T) {
	for delay := time.Duration(0); delay < 60*time.Millisecond; delay += time.Millisecond {
		runInVirtualTime(t, sim.Config{}, func(s *fixture) {
			head, _ := s.slowHead(engine.SubscribeOptions{RetryDelay: engine.NoDelay}, 20*time.Millisecond, errors.New("declined"))
			s.wait(delay)
			s.done(s.operator().Skip(s.ctx, head, skipIfItFails))
			s.wait(time.Second)
			s.want(fmt.Sprint("the head after ", delay), s.detailOf(head).State, operate.Skipped)
		})
	}
}
