package operate_test

import (
	"context"
	"reflect"
	"testing"

	"github.com/fencepost-sim/fencepost/engine/operate"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/engine/store/mongostore"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/testutil/outage"
)

// shopAction is an action on a fixed target in the shop.
type shopAction func(shop, *operate.Client, operate.Request) (operate.Result, error)

func retryOrder(s shop, c *operate.Client, r operate.Request) (operate.Result, error) {
	return c.Retry(s.Context(), billing(s.Orders[0]), r)
}

func dismissOrder(s shop, c *operate.Client, r operate.Request) (operate.Result, error) {
	return c.Dismiss(s.Context(), billing(s.Orders[0]), r)
}

func runHeadNow(s shop, c *operate.Client, r operate.Request) (operate.Result, error) {
	return c.Retry(s.Context(), billing(s.Entries[0]), r)
}

func skipHead(s shop, c *operate.Client, r operate.Request) (operate.Result, error) {
	return c.Skip(s.Context(), billing(s.Entries[0]), r)
}

func pauseLedger(s shop, c *operate.Client, r operate.Request) (operate.Result, error) {
	return c.Pause(s.Context(), outage.Ledger, r)
}

func resumeLedger(s shop, c *operate.Client, r operate.Request) (operate.Result, error) {
	return c.Resume(s.Context(), outage.Ledger, r)
}

// overtakenAt returns a client before whose write of that step the other function runs.
func (s shop) overtakenAt(step store.Point, other func()) *operate.Client {
	return must(operate.New(operate.Options{Store: mutated{mongostore.New(s.database), func(c *store.Command) {
		if c.Point == step {
			other()
		}
	}}}))
}

// targets returns what the actions can change.
func (s shop) targets() []any {
	ledger := must(s.Client.Overview(s.Context(), outage.Ledger))[0]
	return []any{
		must(s.Client.Show(s.Context(), billing(s.Orders[0]))), must(s.Client.Show(s.Context(), billing(s.Entries[0]))),
		ledger.Paused, ledger.Actions,
	}
}

// secondOperator is an action, with what another operator does after its dry run.
type secondOperator struct {
	name    string
	before  []shopAction
	action  shopAction
	write   store.Point
	between []shopAction
}

var secondOperators = []secondOperator{
	{name: "retry after dismiss", action: retryOrder, write: protocol.RetryReopen, between: []shopAction{dismissOrder}},
	{name: "retry after retry", action: retryOrder, write: protocol.RetryReopen, between: []shopAction{retryOrder}},
	{name: "dismiss after retry", action: dismissOrder, write: protocol.Dismiss, between: []shopAction{retryOrder}},
	{name: "dismiss after dismiss", action: dismissOrder, write: protocol.Dismiss, between: []shopAction{dismissOrder}},
	{name: "run now after skip", action: runHeadNow, write: protocol.RetryNow, between: []shopAction{skipHead}},
	{name: "skip after run now", action: skipHead, write: protocol.SkipAttempt, between: []shopAction{runHeadNow}},
	{name: "pause after pause", action: pauseLedger, write: protocol.TopicPause, between: []shopAction{pauseLedger}},
	{
		name: "pause after resume", action: pauseLedger, write: protocol.TopicPause,
		between: []shopAction{pauseLedger, resumeLedger},
	},
	{
		name: "resume after a new pause", before: []shopAction{pauseLedger}, action: resumeLedger,
		write: protocol.TopicResume, between: []shopAction{resumeLedger, pauseLedger},
	},
}

// confirm stops the replicas, so that only operators change anything, and returns the request that
// confirms the action's dry run.
func (x secondOperator) confirm(s shop) operate.Request {
	must(0, s.Close())
	for _, action := range x.before {
		s.changes(1, 0)(action(s, s.Client, request))
	}
	confirmed := request
	confirmed.Revision = s.changes(1, 0)(x.action(s, s.Client, dryRun)).Revision
	return confirmed
}

func (x secondOperator) wantRefusal(s shop, justBeforeWrite bool) {
	confirmed, c := x.confirm(s), s.Client
	var want []any
	overtake := func() {
		for _, action := range x.between {
			s.changes(1, 0)(action(s, s.Client, operate.Request{By: "other", Reason: "refunded by hand"}))
		}
		want = s.targets()
	}
	if justBeforeWrite {
		c = s.overtakenAt(x.write, overtake)
	} else {
		overtake()
	}
	s.fails(operate.ErrRefused, "")(x.action(s, c, confirmed))
	if got := s.targets(); !reflect.DeepEqual(got, want) {
		s.Errorf("the refused action has left\n%+v\nwant\n%+v", got, want)
	}
}

func TestAConfirmedActionIsRefusedOnlyAfterAnotherOperators(t *testing.T) {
	for _, x := range secondOperators {
		t.Run(x.name+"/before the read", func(t *testing.T) {
			inShop(t, func(_ context.Context, s shop) { x.wantRefusal(s, false) })
		})
		t.Run(x.name+"/before the write", func(t *testing.T) {
			inShop(t, func(_ context.Context, s shop) { x.wantRefusal(s, true) })
		})
		t.Run(x.name+"/never", func(t *testing.T) {
			inShop(t, func(_ context.Context, s shop) { s.changes(1, 0)(x.action(s, s.Client, x.confirm(s))) })
		})
	}
}

func TestABulkRetryKeepsADismissalThatItHasNotRead(t *testing.T) {
	inShop(t, func(ctx context.Context, s shop) {
		must(0, s.Close())
		c := s.overtakenAt(protocol.RetryReopen, func() { s.changes(1, 0)(dismissOrder(s, s.Client, request)) })
		s.changes(outage.Orders-1, 1)(c.RetryAll(ctx, operate.Filter{Scope: outage.Billing}, request))
		if d := must(s.Client.Show(ctx, billing(s.Orders[0]))); d.State != operate.Dismissed {
			s.Errorf("the dismissal is undone: %+v", d)
		}
	})
}

func TestARemovalIsRefusedAfterAnotherOperatorsResume(t *testing.T) {
	inShop(t, func(ctx context.Context, s shop) {
		must(0, s.Close())
		s.changes(1, 0)(pauseLedger(s, s.Client, request))
		s.changes(1, 0)(s.Client.Remove(ctx, outage.Ledger, dryRun))
		s.changes(1, 0)(resumeLedger(s, s.Client, operate.Request{By: "other", Reason: "in use"}))
		s.fails(operate.ErrRefused, "not paused")(s.Client.Remove(ctx, outage.Ledger, request))
		must(s.Client.Show(ctx, billing(s.Entries[0])))
	})
}

func TestAnActionOnManyTakesNoRevision(t *testing.T) {
	inShop(t, func(ctx context.Context, s shop) {
		fenced, invalid := operate.Request{DryRun: true, Revision: "1"}, s.fails(operate.ErrInvalid, "Request.Revision")
		invalid(s.Client.RetryAll(ctx, operate.Filter{}, fenced))
		invalid(s.Client.DismissAll(ctx, operate.Filter{}, fenced))
		invalid(s.Client.Remove(ctx, outage.Ledger, fenced))
	})
}
