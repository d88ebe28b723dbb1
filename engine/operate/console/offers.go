package console

// Which actions a page offers. A dry run decides, so the console has no rules of its own.

import (
	"context"
	"errors"
	"net/url"
	"strconv"
	"strings"

	"github.com/fencepost-sim/fencepost/engine/operate"
)

// offers are the actions that would change something, and why others would be refused.
type offers struct {
	Actions  []string
	Refusals []string
	// Links has the address of each action's form, if the actions are for one delivery.
	Links map[string]string
}

// maxDryRun is how many matches a list tries a retry on. It would make a longer one slow.
const maxDryRun = 1000

// offersOfDelivery tries the actions that suit the delivery's state.
func (c *console) offersOfDelivery(ctx context.Context, d operate.Detail) (o offers, err error) {
	var names []string
	switch {
	case d.State == operate.Succeeded:
	case d.State == operate.Failed:
		names = []string{"retry", "dismiss"}
	case d.State.Retryable():
		names = []string{"retry"}
	case d.State == operate.Queued, d.State == operate.Retrying:
		names = []string{"retry", "skip"}
	case d.Head == d.EventID && d.State != operate.Pending,
		d.Error != nil, // it retries, and an attempt runs or has just ended
		d.ByKey && d.State == operate.Running,
		d.ByKey && d.State == operate.Pending && d.Attempt == 0: // behind its key's oldest
		names = []string{"skip"}
	}
	o.Links = map[string]string{}
	for _, name := range names {
		target := url.Values{"group": {d.Group}, "topic": {d.Topic}, "event": {d.EventID}}
		if name != "skip" { // a skip is for the event, however often it fails meanwhile
			target.Set("attempt", strconv.Itoa(d.Attempt))
		}
		result, err := actions[name].run(c.client, ctx, target, operate.Request{DryRun: true})
		switch {
		case err != nil && !errors.Is(err, operate.ErrRefused):
			return o, err
		case result.Changed > 0:
			o.Actions = append(o.Actions, name)
			o.Links[name] = address(name, target, []string{"revision", result.Revision})
		case err != nil && d.DueAt.IsZero(): // nobody wonders why a due attempt needs no retry
			reason := strings.TrimPrefix(err.Error(), operate.ErrRefused.Error()+": ")
			o.Refusals = append(o.Refusals, "No "+name+" is possible: "+reason)
		}
	}
	return o, nil
}

// offersOfList tries a retry of all matches. A failed delivery can always be dismissed.
func (c *console) offersOfList(ctx context.Context, f operate.Filter, s operate.Summary) (o offers, err error) {
	if !hasErrors(f.State) || s.Count == 0 {
		return o, nil
	}
	plan := operate.Result{Changed: s.Count - s.AtMostOnce}
	if s.Count <= maxDryRun {
		plan, err = c.client.RetryAll(ctx, f, operate.Request{DryRun: true})
	}
	if plan.Changed > 0 {
		o.Actions = append(o.Actions, "retry")
	} else {
		for _, refusal := range plan.Refused {
			o.Refusals = append(o.Refusals, "No retry is possible: "+refusal.Reason)
		}
	}
	if f.State == operate.Failed {
		o.Actions = append(o.Actions, "dismiss")
	}
	return o, err
}
