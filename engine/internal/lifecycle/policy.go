package lifecycle

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"io"
	"math"
	"strings"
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
	ByKey       bool
	OffsetReset string
	Delivery    string
	MaxRetries  int64
	RetryDelay  int64   // milliseconds
	Multiplier  float64 // of RetryDelay, for each further attempt
	MaxDelay    int64   // milliseconds; zero for the default
	Retention   int64   // of history: milliseconds, KeepForever, or zero in a legacy Pulse policy
	Extension   Extension
	Keeping     Keeping // zero if no replica of this version has stored it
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

// DefaultMaxDelay caps the backoff, unless the first delay is longer.
const DefaultMaxDelay = time.Hour

// NoRetryLimit is the MaxRetries of a policy whose retries do not run out.
const NoRetryLimit = math.MaxInt32

// DefaultRetries take about 13 hours, which outlasts an outage of a handler's dependency.
const DefaultRetries = 25

// InForce returns the policy with its extension and the default cap applied. An ordered group that
// has chosen no number has no limit, since its later events would overtake a final failure.
func (p Policy) InForce() Policy {
	if p.Extension != (Extension{}) {
		p.MaxRetries, p.MaxDelay = p.Extension.MaxRetries, p.Extension.MaxDelay
		if p.Ordered {
			p.MaxRetries = NoRetryLimit
		}
	}
	p.MaxDelay = cmp.Or(p.MaxDelay, max(DefaultMaxDelay.Milliseconds(), p.RetryDelay))
	return p.Unextended()
}

// MayGiveUp reports whether a delivery can fail although its handler has not asked for that.
func (p Policy) MayGiveUp() bool { return p.InForce().MaxRetries != NoRetryLimit }

// HoldsHead reports whether the topic must not pass a failure, unless a handler asks for that.
func (p Policy) HoldsHead() bool { return p.Ordered && !p.MayGiveUp() }

// GiveUp returns the advice for a failure that the engine will not retry by itself. An ordered
// topic would pass a failed delivery, so its head gets a retry that is never due in practice. Every
// release and Pulse wait for that, and an operator retries or skips it like any other.
func (p Policy) GiveUp() Advice {
	if p.HoldsHead() {
		return Advice{HasDelay: true, Delay: MaxDuration}
	}
	return Advice{Permanent: true}
}

// IsHeld reports whether the attempt is a retry that waits for an operator: see Policy.GiveUp.
func (a Attempt) IsHeld(now bson.DateTime) bool {
	return a.Status == Pending && (a.Number > 1 || a.IsInherited) && IsHeldUntil(a.DueAt, now)
}

// IsHeldUntil reports whether a retry with the due date waits for an operator.
func IsHeldUntil(due, now bson.DateTime) bool { return due > After(now, MaxDuration/2) }

// EndlessDelay returns the wait before a repetition that has no limit, which must not spin.
// repeated counts the earlier ones.
func EndlessDelay(delay time.Duration, repeated int64) time.Duration {
	if repeated >= DefaultRetries {
		return max(delay, time.Second)
	}
	return delay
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
		MaxRetries:  integer("maxRetries"),
		RetryDelay:  integer("retryDelayMs"),
		Multiplier:  Number(document.Get(subscription, "retryBackoffMultiplier")),
		Retention:   integer("historyRetentionMs"),
	}
	p.Delivery, p.ByKey = strings.CutSuffix(document.Text(subscription, "delivery"), ByKeySuffix)
	if integer("maxRetryDelayVersion") == p.Version {
		p.MaxDelay = integer("maxRetryDelayMs")
	}
	if stored, ok := document.Get(subscription, extensionField).(bson.D); ok {
		number := func(key string) int64 { return document.Integer(document.Get(stored, key)) }
		if number("configVersion") == p.Version {
			p.Extension = Extension{number("maxRetries"), number("maxRetryDelayMs")}
		}
	}
	keeping, _ := document.Get(subscription, keepingField).(bson.D)
	if document.Integer(document.Get(keeping, "configVersion")) == p.Version {
		p.Keeping = decodeKeeping(keeping)
	}
	return p
}

// ByKeySuffix ends the stored guarantee of a group that orders by key. Replicas that do not know
// keys would ignore a new field, but they refuse a guarantee that is not their own.
const ByKeySuffix = "-by-key"

func (p Policy) storedDelivery() string {
	if p.ByKey {
		return p.Delivery + ByKeySuffix
	}
	return p.Delivery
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
	return append(fields, p.keepingFields()...)
}

// Compatible reports whether replicas with the two policies can run side by side.
func (p Policy) Compatible(other Policy) bool {
	return p.Ordered == other.Ordered && p.ByKey == other.ByKey && p.Delivery == other.Delivery
}

// Matches reports whether the stored policy p equals the wanted one, as far as p is specified.
// The retentions of their Keeping may differ, since the longer ones apply.
func (p Policy) Matches(wanted Policy) bool {
	if p.Keeping != (Keeping{}) && p.Keeping.ExpireUnfinished != wanted.Keeping.ExpireUnfinished {
		return false
	}
	wanted.Keeping = p.Keeping
	if p.Retention == 0 {
		wanted.Retention = 0
	}
	return p.InForce() == wanted.InForce()
}

func (p Policy) String() string {
	p = p.InForce()
	retries := "no limit"
	if p.MayGiveUp() {
		retries = fmt.Sprint(p.MaxRetries)
	}
	text := fmt.Sprintf("ordered: %v, offsetReset: %s, delivery: %s, maxRetries: %s, retryDelayMs: %d, "+
		"retryBackoffMultiplier: %v, maxRetryDelayMs: %d",
		p.Ordered, p.OffsetReset, p.storedDelivery(), retries, p.RetryDelay, p.Multiplier, p.MaxDelay)
	switch p.Retention {
	case 0:
	case KeepForever:
		text += ", historyRetentionMs: kept for ever"
	default:
		text += fmt.Sprintf(", historyRetentionMs: %d", p.Retention)
	}
	if p.Keeping.ExpireUnfinished {
		text += ", expireUnfinished: true"
	}
	return text + fmt.Sprintf(", configVersion: %d", p.Version)
}

// RetryAfter decides what follows a failed attempt: a retry after the delay, or the end of the
// delivery. It uses only stored data, so the worker and any replica that recovers from its crash
// decide alike.
func (p Policy) RetryAfter(failed Attempt) (delay time.Duration, retry bool) {
	p = p.InForce()
	advice := decodeAdvice(failed.Error)
	if failed.ErrorCode == CodeEventExpired || advice.Permanent || p.Delivery == AtMostOnce || failed.Number > p.MaxRetries {
		return 0, false
	}
	delay = p.backoff(failed)
	if advice.HasDelay {
		delay = advice.Delay
	}
	if !p.MayGiveUp() {
		delay = EndlessDelay(delay, failed.Number-1)
	}
	return delay, true
}

// backoff is the delay after a failed attempt. Events that fail together must not be retried
// together, so it is up to a quarter longer than the policy's, or at the cap up to a fifth shorter.
// The jitter follows from the random end of the attempt's ID, so every replica computes the same.
func (p Policy) backoff(failed Attempt) time.Duration {
	const spread = 1.25
	factor := min(math.Pow(p.Multiplier, float64(failed.Number-1)), math.MaxFloat64) // 0 × Inf would be NaN
	longest := min(float64(p.RetryDelay)*factor*spread, float64(p.MaxDelay))
	shortest := longest / spread
	share := float64(Hash(failed.ID[max(0, len(failed.ID)-12):])%1024) / 1024
	return time.Duration(math.Round(shortest+float64(share*(longest-shortest)))) * time.Millisecond
}

// Hash derives a pseudo-random number from an ID.
func Hash(id string) uint32 {
	sum := fnv.New32a()
	_, _ = io.WriteString(sum, id) // never fails
	return sum.Sum32()
}
