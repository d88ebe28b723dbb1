package operate

import (
	"cmp"
	"context"
	"regexp"
	"slices"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
)

// Summary describes all deliveries that match a filter.
type Summary struct {
	// Count stops at [MaxCount].
	Count int `json:"count"`
	// Errors groups failed and skipped deliveries, most frequent first. It covers the 10,000 most
	// frequent messages of each subscription.
	Errors []ErrorGroup `json:"errors,omitempty"`
}

// ErrorGroup counts the deliveries whose errors differ only in IDs and long numbers.
type ErrorGroup struct {
	Code string `json:"code"`
	// Message is the start of the error, with "…" for what varies.
	Message string `json:"message"`
	// Search is the longest text that all have in common, for [Filter.ErrorContains].
	Search string `json:"search"`
	Count  int    `json:"count"`
}

const (
	maxMessages   = 10_000
	messageLength = 200 // characters that tell errors apart
)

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
	var messages []messageCount
	for _, s := range all {
		query := c.ranges(s, f, position{})[0]
		total, err := read[messageCount](ctx, c, countBy(query, nil))
		if err != nil {
			return Summary{}, err
		}
		if len(total) == 0 {
			continue
		}
		summary.Count = min(summary.Count+total[0].Count, MaxCount)
		if f.State.Retryable() {
			found, err := read[messageCount](ctx, c, countBy(query, byError))
			if err != nil {
				return Summary{}, err
			}
			messages = append(messages, found...)
		}
	}
	summary.Errors = groupErrors(messages)
	return summary, nil
}

type messageCount struct {
	Failure *Failure `bson:"_id"`
	Count   int      `bson:"count"`
}

var byError = bson.D{
	is("code", "$error.code"),
	is("message", doc("$substrCP", bson.A{doc("$ifNull", bson.A{"$error.message", ""}), int32(0), int32(messageLength)})),
}

// countBy counts the matches of a query for each value of the key.
func countBy(query store.Command, key any) store.Command {
	return store.Command{Collection: query.Collection, Pipeline: []bson.D{
		doc("$match", query.Filter),
		doc("$limit", int32(MaxCount)),
		doc("$group", bson.D{is("_id", key), is("count", doc("$sum", int32(1)))}),
		doc("$sort", descending("count")),
		doc("$limit", int32(maxMessages)),
	}}
}

var word = regexp.MustCompile(`[[:alnum:]][[:alnum:]-]*`)

// maskIDs replaces the words that have four or more digits. Status codes have three.
func maskIDs(message string) string {
	return word.ReplaceAllStringFunc(message, func(w string) string {
		digits := 0
		for _, r := range w {
			if '0' <= r && r <= '9' {
				digits++
			}
		}
		if digits < 4 {
			return w
		}
		return "…"
	})
}

func groupErrors(messages []messageCount) (groups []ErrorGroup) {
	index := map[[2]string]int{}
	for _, m := range messages {
		code, masked := m.Failure.Code, maskIDs(m.Failure.Message)
		i, known := index[[2]string{code, masked}]
		if !known {
			i, index[[2]string{code, masked}] = len(groups), len(groups)
			longest := slices.MaxFunc(strings.Split(masked, "…"), func(a, b string) int { return len(a) - len(b) })
			groups = append(groups, ErrorGroup{Code: code, Message: masked, Search: cmp.Or(strings.TrimSpace(longest), code)})
		}
		groups[i].Count += m.Count
	}
	slices.SortFunc(groups, func(a, b ErrorGroup) int {
		return cmp.Or(b.Count-a.Count, cmp.Compare(a.Message, b.Message), cmp.Compare(a.Code, b.Code))
	})
	return groups
}
