package lifecycle

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"io"
	"math"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// Stored values of a policy.
const (
	AtMostOnce  = "at-most-once"
	Earliest    = "earliest"
	KeepForever = -1
)

// DefaultRetention is that of events and of history.
const DefaultRetention = 7 * 24 * time.Hour

// DefaultTimeout is that of a handler.
const DefaultTimeout = 30 * time.Minute

// MaxDuration bounds delays and retentions.
const MaxDuration = 100 * 365 * 24 * time.Hour

// Policy is what the replicas of a group must agree on. It is stored in the subscription.
type Policy struct {
	Version     int64
	Ordered     bool
	OffsetReset string
	Delivery    string
	MaxRetries  int64
	RetryDelay  int64   // milliseconds
	Multiplier  float64 // of RetryDelay, for each further attempt
	MaxDelay    int64   // milliseconds; zero for no cap
	Retention   int64   // of history: milliseconds, KeepForever, or zero in a legacy Pulse policy
	Extension   Extension
}

// Extension is the default number of retries and their cap, which replace MaxRetries and MaxDelay.
// It is zero if the group has chosen a number. It is stored apart, because a replica of Pulse
// refuses a group unless maxRetries is its own default of 3.
type Extension struct{ MaxRetries, MaxDelay int64 }

const extensionField = "extendedRetries"

func (p Policy) extension() bson.E {
	return is(extensionField, bson.D{
		is("configVersion", p.Version), is("maxRetries", p.Extension.MaxRetries), is("maxRetryDelayMs", p.Extension.MaxDelay),
	})
}

// InForce returns the policy with its extension applied.
func (p Policy) InForce() Policy {
	if p.Extension != (Extension{}) {
		p.MaxRetries, p.MaxDelay = p.Extension.MaxRetries, p.Extension.MaxDelay
	}
	return p.Unextended()
}

// Unextended returns the policy as a replica that does not know the extension reads it.
func (p Policy) Unextended() Policy {
	p.Extension = Extension{}
	return p
}

func decodePolicy(subscription bson.D) Policy {
	integer := func(key string) int64 { return document.Integer(document.Get(subscription, key)) }
	p := Policy{
		Version:     integer("configVersion"),
		Ordered:     document.Get(subscription, "ordered") == true,
		OffsetReset: document.Text(subscription, "offsetReset"),
		Delivery:    document.Text(subscription, "delivery"),
		MaxRetries:  integer("maxRetries"),
		RetryDelay:  integer("retryDelayMs"),
		Multiplier:  Number(document.Get(subscription, "retryBackoffMultiplier")),
		Retention:   integer("historyRetentionMs"),
	}
	if integer("maxRetryDelayVersion") == p.Version {
		p.MaxDelay = integer("maxRetryDelayMs")
	}
	if stored, ok := document.Get(subscription, extensionField).(bson.D); ok {
		number := func(key string) int64 { return document.Integer(document.Get(stored, key)) }
		if number("configVersion") == p.Version {
			p.Extension = Extension{number("maxRetries"), number("maxRetryDelayMs")}
		}
	}
	return p
}

// versionedFields are what a newer version of the policy may change, besides offsetReset.
func (p Policy) versionedFields() bson.D {
	fields := bson.D{
		is("maxRetries", p.MaxRetries),
		is("retryDelayMs", p.RetryDelay),
		is("retryBackoffMultiplier", p.Multiplier),
		is("historyRetentionMs", p.Retention),
		is("configVersion", p.Version),
	}
	if p.MaxDelay > 0 {
		// The cap is stored with its policy version, because a release that does not know the field
		// leaves a stale cap behind when it replaces the policy.
		fields = append(fields, is("maxRetryDelayMs", p.MaxDelay), is("maxRetryDelayVersion", p.Version))
	}
	if p.Extension != (Extension{}) {
		fields = append(fields, p.extension())
	}
	return fields
}

// Compatible reports whether replicas with the two policies can run side by side.
func (p Policy) Compatible(other Policy) bool {
	return p.Ordered == other.Ordered && p.Delivery == other.Delivery
}

// Matches reports whether the stored policy p equals the wanted one, as far as p is specified.
func (p Policy) Matches(wanted Policy) bool {
	if p.Retention == 0 {
		wanted.Retention = 0
	}
	return p.InForce() == wanted.InForce()
}

func (p Policy) String() string {
	p = p.InForce()
	text := fmt.Sprintf("ordered: %v, offsetReset: %s, delivery: %s, maxRetries: %d, retryDelayMs: %d, "+
		"retryBackoffMultiplier: %v", p.Ordered, p.OffsetReset, p.Delivery, p.MaxRetries, p.RetryDelay, p.Multiplier)
	if p.MaxDelay > 0 {
		text += fmt.Sprintf(", maxRetryDelayMs: %d", p.MaxDelay)
	}
	switch p.Retention {
	case 0:
	case KeepForever:
		text += ", historyRetentionMs: kept for ever"
	default:
		text += fmt.Sprintf(", historyRetentionMs: %d", p.Retention)
	}
	return text + fmt.Sprintf(", configVersion: %d", p.Version)
}

// RetryAfter decides what follows a failed attempt: a retry after the delay, or the end of the
// delivery. It uses only stored data, so the worker and any replica that recovers from its crash
// decide alike.
func (p Policy) RetryAfter(failed Attempt) (delay time.Duration, retry bool) {
	p = p.InForce()
	advice := decodeAdvice(failed.Error)
	switch {
	case failed.ErrorCode == CodeEventExpired || advice.Permanent || p.Delivery == AtMostOnce || failed.Number > p.MaxRetries:
		return 0, false
	case advice.HasDelay:
		return advice.Delay, true
	}
	return p.backoff(failed.Number), true
}

// backoff is the delay between attempts n and n+1.
func (p Policy) backoff(n int64) time.Duration {
	factor := min(math.Pow(p.Multiplier, float64(n-1)), math.MaxFloat64) // 0 × Inf would be NaN
	limit := cmp.Or(p.MaxDelay, MaxDuration.Milliseconds())
	return time.Duration(min(float64(p.RetryDelay)*factor, float64(limit))) * time.Millisecond
}

// Hash derives a pseudo-random number from an ID.
func Hash(id string) uint32 {
	sum := fnv.New32a()
	_, _ = io.WriteString(sum, id) // never fails
	return sum.Sum32()
}
