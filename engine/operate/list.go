package operate

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
)

// Filter selects deliveries.
type Filter struct {
	Scope
	// State defaults to Failed. Queued includes the deliveries behind the head of their ordering
	// key, as [TopicStatus.Queued] does.
	State State
	// OrderingKey, unless empty, selects that key's deliveries in topics that are ordered by key.
	OrderingKey string
	// OrderingKeys selects further keys. The empty one selects the events without a key, which
	// share it in such a topic.
	OrderingKeys []string
	// ErrorContains is a text in the error's message or code, in any case. It needs the state
	// Retrying, or one that is Retryable.
	ErrorContains string
	// ErrorKey is the Key of an [ErrorGroup]. It needs such a state too.
	ErrorKey string
	// Since (inclusive) and Until (exclusive) bound [Delivery.EndedAt], or the latest failure of a
	// retrying delivery.
	Since, Until time.Time
}

// keys returns the selected ordering keys. None selects every delivery.
func (f Filter) keys() []string {
	if f.OrderingKey == "" {
		return f.OrderingKeys
	}
	return append([]string{f.OrderingKey}, f.OrderingKeys...)
}

// ofKeys is the condition that the field has one of the selected keys, or none if none is selected.
func (f Filter) ofKeys(field string) bson.D {
	if len(f.keys()) == 0 {
		return nil
	}
	return bson.D{among(field, f.keys(), func(key string) string { return key })}
}

// queuesByKey reports whether the matches include deliveries that wait behind the head of their
// key. Those have no attempt yet, so they are searched among the deliveries.
func (f Filter) queuesByKey(s subscription) bool { return f.State == Queued && s.byKey() }

// hasErrors reports whether each delivery in the filter's state has an error.
func (f Filter) hasErrors() bool { return f.State.Retryable() || f.State == Retrying }

func (f Filter) withDefaults() (Filter, error) {
	f.State = cmp.Or(f.State, Failed)
	problem := ""
	switch bounded := !f.Since.IsZero() || !f.Until.IsZero(); {
	case !slices.Contains(States(), f.State):
		problem = fmt.Sprintf("state %q is not one of %v", f.State, States())
	case f.ErrorContains+f.ErrorKey != "" && !f.hasErrors():
		problem = "only failed, retrying, skipped and dismissed deliveries can be searched by error"
	case !utf8.ValidString(f.ErrorContains) || strings.ContainsRune(f.ErrorContains, 0):
		problem = "the error text must be UTF-8 without NUL"
	case !utf8.ValidString(strings.Join(f.keys(), " ")):
		problem = "the ordering key must be UTF-8"
	case bounded && !f.hasErrors() && f.State != Succeeded:
		problem = fmt.Sprintf("since and until need deliveries that have ended or are retrying, not %s ones", f.State)
	case !f.Until.IsZero() && f.Since.After(f.Until):
		problem = "since is later than until"
	default:
		return f, nil
	}
	return f, fmt.Errorf("%w: %s", ErrInvalid, problem)
}

// indexed are those conditions that the index of ended deliveries answers. A delivery was last
// updated when it ended, or later.
func (f Filter) indexed() (all bson.D) {
	switch f.State {
	case Failed:
		all = doc("status", statusError)
	case Dismissed, Skipped:
		all = bson.D{is("status", statusError), lifecycle.IsNotKept}
	case Succeeded:
		all = doc("status", statusSuccess)
	default:
		all = doc("status", statusPending)
	}
	if !f.Since.IsZero() && f.State != Retrying {
		all = append(all, is("updatedAt", doc("$gte", f.Since)))
	}
	return all
}

// conditions are for the deliveries collection, without the scope.
func (f Filter) conditions() bson.D {
	all := append(f.indexed(), f.ofKeys(f.keyField())...)
	switch f.State {
	case Retrying:
		return all // its attempts have the error, which matches checks
	case Failed:
		all = append(all, lifecycle.IsNotGivenUp...)
	case Dismissed:
		all = append(all, is(lifecycle.DismissedAt, doc("$exists", true)))
	case Skipped:
		all = append(all, is("error.code", CodeSkipped))
	}
	if f.ErrorContains != "" {
		// A browser sends each line break of a form as CR LF.
		lines := strings.NewReplacer("\r\n", `\r?\n`, "\n", `\r?\n`)
		text := bson.Regex{Pattern: lines.Replace(regexp.QuoteMeta(f.ErrorContains)), Options: "i"}
		all = append(all, is("$or", bson.A{doc("error.message", text), doc("error.code", text)}))
	}
	var ended bson.D
	if !f.Since.IsZero() {
		ended = append(ended, is("$gte", f.Since))
	}
	if !f.Until.IsZero() {
		ended = append(ended, is("$not", doc("$gte", f.Until))) // early Pulse stores no end
	}
	if ended != nil {
		all = append(all, is(f.endField(), ended))
	}
	return all
}

// The fields that hold an ordering key. Only the second has an index. A delivery loses it once it
// has succeeded, or was skipped or dismissed.
const (
	fieldOrderingKey = "orderingKey"
	fieldQueuedKey   = "queuedKey"
)

// keyField is where to look up the ordering key of the deliveries in the filter's state.
func (f Filter) keyField() string {
	if f.State == Succeeded || f.State == Skipped || f.State == Dismissed {
		return fieldOrderingKey
	}
	return fieldQueuedKey
}

// matches checks the conditions that the query of a delivery does not.
func (f Filter) matches(d storedDelivery) bool {
	if f.State == Queued {
		state := d.summary().State
		return state == Queued || (state == Pending && d.key().Ordered)
	}
	if f.State != Retrying {
		return f.selects(d.Error)
	}
	var failedAt time.Time // unknown for a failure in a replaced group
	if len(d.Attempts) > 1 {
		failedAt = d.Attempts[1].EndedAt
	}
	inBounds := !failedAt.Before(f.Since) && (f.Until.IsZero() || failedAt.Before(f.Until))
	now := d.summary()
	return now.State == Retrying && inBounds && f.selects(now.Error) && mentions(now.Error, f.ErrorContains)
}

// mentions reports whether the failure's message or code contains the text, in any case and with
// any line breaks. The failure may be nil.
func mentions(failure *Failure, text string) bool {
	failure = cmp.Or(failure, &Failure{})
	fold := func(s string) string { return strings.ToLower(strings.ReplaceAll(s, "\r\n", "\n")) }
	return strings.Contains(fold(failure.Message), fold(text)) || strings.Contains(fold(failure.Code), fold(text))
}

// endField is where the deliveries in the filter's state store their [Delivery.EndedAt].
func (f Filter) endField() string {
	if f.State == Dismissed {
		return lifecycle.DismissedAt
	}
	return "endedAt"
}

// Query asks for one page of deliveries.
type Query struct {
	Filter
	// After is the Next of the previous page.
	After string
	// Limit is the size of the page. Default 50, at most 500.
	Limit int
}

// Page lists deliveries by group and topic, oldest first.
type Page struct {
	Deliveries []Delivery `json:"deliveries"`
	// Next is empty on the last page. Other pages can be short, if deliveries change meanwhile.
	Next string `json:"next,omitempty"`
}

const (
	defaultLimit = 50
	maxLimit     = 500
)

// List returns a page. Paging neither repeats nor omits a delivery that keeps its state.
func (c *Client) List(ctx context.Context, q Query) (Page, error) {
	filter, err := q.withDefaults()
	if err != nil {
		return Page{}, err
	}
	if q.Limit < 0 || q.Limit > maxLimit {
		return Page{}, fmt.Errorf("%w: limit %d is not from 1 to %d", ErrInvalid, q.Limit, maxLimit)
	}
	after, err := parsePosition(q.After)
	if err != nil {
		return Page{}, err
	}
	limit := cmp.Or(q.Limit, defaultLimit)
	found, err := c.scanAll(ctx, filter, after, limit+1)
	if err != nil {
		return Page{}, err
	}
	page := Page{Deliveries: []Delivery{}}
	if len(found) > limit {
		found, page.Next = found[:limit], found[limit-1].token()
	}
	stored, err := c.load(ctx, filter, found)
	for _, d := range stored {
		if s := d.summary(); s.State == filter.State || filter.State == Pending || filter.State == Queued {
			page.Deliveries = append(page.Deliveries, s)
		}
	}
	return page, err
}

// load reads the deliveries of a scan that still match the filter, in its order.
func (c *Client) load(ctx context.Context, f Filter, found []position) ([]storedDelivery, error) {
	if len(found) == 0 {
		return nil, nil
	}
	ids := among("_id", found, func(p position) string { return cmp.Or(p.DeliveryID, p.ID) })
	stored, err := read[storedDelivery](ctx, c, c.joinAttempts(append(f.conditions(), ids), summaryAttempts))
	places := map[string]int{}
	for i, p := range found {
		places[cmp.Or(p.DeliveryID, p.ID)] = i
	}
	slices.SortFunc(stored, func(a, b storedDelivery) int { return places[a.ID] - places[b.ID] })
	return slices.DeleteFunc(stored, func(d storedDelivery) bool { return !f.matches(d) }), err
}
