package operate

import (
	"cmp"
	"context"
	"maps"
	"slices"
)

// Summary describes all deliveries that match a filter.
type Summary struct {
	// Count stops at [MaxCount].
	Count int `json:"count"`
	// AtMostOnce is how many of them belong to at-most-once subscriptions, which refuse a retry.
	AtMostOnce int `json:"atMostOnce,omitempty"`
	// Errors groups failed, retrying, skipped and dismissed deliveries, most frequent first. It
	// covers the first [MaxCount] of each subscription.
	Errors []ErrorGroup `json:"errors,omitempty"`
	// Messages groups the same deliveries by their exact code and message, and has the 20 most
	// frequent groups. It tells apart causes that differ only in what Errors takes for an ID.
	Messages []ErrorGroup `json:"messages,omitempty"`
}

const maxMessages = 20

// errorTally counts the deliveries of each group of errors, by its key.
type errorTally map[string]ErrorGroup

func (t errorTally) add(group ErrorGroup) {
	group.Count = t[group.Key].Count + 1
	t[group.Key] = group
}

func (t errorTally) mostFrequentFirst() []ErrorGroup {
	return slices.SortedFunc(maps.Values(t), func(a, b ErrorGroup) int {
		return cmp.Or(b.Count-a.Count, cmp.Compare(a.Message, b.Message), cmp.Compare(a.Key, b.Key))
	})
}

// Summarize counts the deliveries that match, and groups their errors.
func (c *Client) Summarize(ctx context.Context, f Filter) (summary Summary, err error) {
	f, err = f.withDefaults()
	if err != nil {
		return summary, err
	}
	all, err := c.subscriptionsIn(ctx, f.Scope)
	if err != nil {
		return summary, err
	}
	groups, messages := errorTally{}, errorTally{}
	for _, s := range all {
		var count int
		if f.hasErrors() {
			count, err = c.groupErrors(ctx, s, f, groups, messages)
		} else {
			count, err = c.count(ctx, s, f)
		}
		if err != nil {
			return Summary{}, err
		}
		summary.Count = min(summary.Count+count, MaxCount)
		if s.atMostOnce() {
			summary.AtMostOnce = min(summary.AtMostOnce+count, MaxCount)
		}
	}
	summary.Errors = groups.mostFrequentFirst()
	summary.Messages = messages.mostFrequentFirst()[:min(len(messages), maxMessages)]
	return summary, nil
}

// groupErrors adds a subscription's matches to the groups, and counts them. It uses the scan of the
// actions, so a group's key selects exactly the deliveries that the group has counted.
func (c *Client) groupErrors(
	ctx context.Context, s subscription, f Filter, groups, messages errorTally,
) (count int, err error) {
	for after := (position{}); count < MaxCount; {
		found, err := c.scanErrors(ctx, s, f, after, errorBatch)
		if err != nil {
			return count, err
		}
		for _, p := range found {
			groups.add(groupOf(p.Error))
			messages.add(exactGroupOf(p.Error))
			after = p
		}
		count += len(found)
		if len(found) < errorBatch {
			break
		}
	}
	return count, nil
}

// count counts a subscription's matches, up to MaxCount.
func (c *Client) count(ctx context.Context, s subscription, f Filter) (count int, err error) {
	if f.queuesByKey(s) {
		return c.countQueued(ctx, s, f)
	}
	rows, err := read[statusRow](ctx, c, c.statusQuery(s, c.countersOf(s, f, &count)))
	for _, row := range rows {
		count = min(count+row.Count, MaxCount)
	}
	return count, err
}

// countQueued counts the pending deliveries that are in no other state, as an overview does.
func (c *Client) countQueued(ctx context.Context, s subscription, f Filter) (int, error) {
	counts := map[State]int{}
	for _, state := range []State{Running, Abandoned, Retrying, Pending} {
		f.State = state
		count, err := c.count(ctx, s, f)
		if err != nil {
			return 0, err
		}
		counts[state] = count
	}
	if counts[Pending] == MaxCount {
		return MaxCount, nil
	}
	return max(0, counts[Pending]-counts[Running]-counts[Abandoned]-counts[Retrying]), nil
}
