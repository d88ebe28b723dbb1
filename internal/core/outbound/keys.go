package outbound

// Idempotency keys: where a call has its key, and where and for how long that is valid.

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// UsualKeyWindow is how long Stripe promises to keep a key, and is taken for every provider but SQS
// and SNS, whose deduplication interval is queueKeyWindow.
const (
	UsualKeyWindow = 24 * time.Hour
	queueKeyWindow = 5 * time.Minute
)

// usualKey matches the usual names of a key. A mail server passes a header on without reading it,
// so of a mail's only usualMailKey counts. deduplicationID matches the key of SQS and SNS, also in
// a batch.
var (
	usualKey        = regexp.MustCompile(`(?i)^[^.]*idempotency[_-]?key$`)
	deduplicationID = regexp.MustCompile(`^(Entries\.|PublishBatchRequestEntries\.member\.1\.)?MessageDeduplicationId$`)
)

const usualMailKey = "Resend-Idempotency-Key"

// KeyWindow returns how long the provider remembers the call's key after its effect.
func (c *Call) KeyWindow() time.Duration {
	if c.queue != "" {
		return cmp.Or(c.window, queueKeyWindow)
	}
	return cmp.Or(c.window, UsualKeyWindow)
}

// SetKeyWindow corrects that span. Zero says that the provider ignores keys.
func (c *Call) SetKeyWindow(window time.Duration) {
	c.window = window
	if window == 0 {
		c.Key = ""
	}
}

// ScopeKeyToEndpoint says that the key is valid only at the call's method and path, and not at its
// whole host.
func (c *Call) ScopeKeyToEndpoint() {
	c.endpoint = c.Record.Source + " " + c.Record.Get(state.KeyField)
}

// UseKey takes the key from the first header or field that has one of the names, unless the call
// has one already. A field of gRPC is named by its number, as in "3" or "1.3".
func (c *Call) UseKey(names ...string) {
	for _, name := range names {
		if c.Key != "" {
			return
		}
		key := cmp.Or(c.header.Get(name), c.fields[name], protobufField(c.message, name))
		if deduplicationID.MatchString(name) {
			c.useDeduplicationID(key)
		} else {
			c.Key = key
		}
	}
}

// useDeduplicationID ignores the ID for a standard queue or topic, as AWS does.
func (c *Call) useDeduplicationID(id string) {
	queue := cmp.Or(c.fields["QueueUrl"], c.fields["TopicArn"], c.Record.Get(state.KeyField))
	if id != "" && strings.HasSuffix(queue, ".fifo") {
		c.Key = id
		c.queue = queue
	}
}

// UseUsualKey takes the key from a header or a field that is named as providers name it.
func (c *Call) UseUsualKey() {
	if c.IsMail() {
		c.UseKey(usualMailKey)
		return
	}
	names := slices.Concat(slices.Sorted(maps.Keys(c.header)), slices.Sorted(maps.Keys(c.fields)))
	c.UseKey(slices.DeleteFunc(names, func(name string) bool { return !usualKey.MatchString(name) })...)
	if c.Key == "" { // a FIFO queue takes a message without an ID only if it deduplicates by content
		c.useDeduplicationID(cmp.Or(c.fields["MessageDeduplicationId"], c.fields["MessageBody"], c.fields["Message"]))
	}
}

// MayConflict reports whether a provider may refuse the call because an earlier request with its
// key is still running. A queue and a mail server do not.
func (c *Call) MayConflict() bool { return c.Key != "" && c.queue == "" && !c.IsMail() }

func (c *Call) hasKeyOf(other *Call) bool {
	isSameScope := c.queue == other.queue && c.endpoint == other.endpoint
	return c.Key != "" && c.Key == other.Key && isSameScope && state.HostOf(c.Record.Source) == state.HostOf(other.Record.Source)
}
