package lifecycle

import (
	"strings"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// The codes of failures. Package engine documents them.
const (
	CodeHandlerError    = "handler_error"
	CodeHandlerTimeout  = "handler_timeout"
	CodeWorkerLost      = "worker_lost"
	CodeEventExpired    = "event_expired"
	CodeAlreadyTerminal = "delivery_already_terminal"
	CodeDeliveryMissing = "delivery_missing"
	CodeSkipped         = "skipped"
)

// Failure is the error record of an attempt.
type Failure struct {
	Code, Name, Message, Stack string
	Advice                     Advice
	TTL                        time.Duration // of the attempt, or zero; only a leftover has one
}

// Limits of a record's texts, in bytes. An oversized error must not fail the write that records it.
const (
	maxName    = 256
	maxMessage = 2048
	maxStack   = 4096
)

func (f Failure) document() bson.D {
	fields := bson.D{
		is("code", f.Code),
		is("name", truncate(f.Name, maxName)),
		is("message", withoutMiddle(f.Message, maxMessage)),
	}
	if f.Stack != "" {
		fields = append(fields, is("stack", truncate(f.Stack, maxStack)))
	}
	return append(fields, f.Advice.fields()...)
}

func truncate(text string, limit int) string {
	text = strings.ToValidUTF8(text, "\uFFFD")
	if len(text) <= limit {
		return text
	}
	return strings.ToValidUTF8(text[:limit-len("…")], "") + "…"
}

// withoutMiddle shortens an error's message and keeps its end, where a wrapped error has its cause.
func withoutMiddle(text string, limit int) string {
	text = strings.ToValidUTF8(text, "\uFFFD")
	if len(text) <= limit {
		return text
	}
	return truncate(text, limit/2) + strings.ToValidUTF8(text[len(text)-limit/2:], "")
}

// LeftoverFailure is the failure of an attempt whose delivery has ended or is gone. For a missing
// delivery, pass the zero value. The collector finds attempts only by their deliveries, so the same
// write gives the attempt a TTL, unless the retention of history is negative.
func LeftoverFailure(delivery Delivery, retention time.Duration) Failure {
	f := Failure{Code: CodeAlreadyTerminal, Name: "Leftover", Message: "the delivery had ended as " + delivery.Status, TTL: retention}
	if delivery.Status == "" {
		f.Code, f.Message = CodeDeliveryMissing, "the delivery was removed by retention"
	}
	return f
}

// Advice is a handler's request about whether and when to retry.
type Advice struct {
	Permanent bool
	HasDelay  bool
	Delay     time.Duration
	Snooze    bool // the attempt itself runs again after Delay; never stored
	Futile    bool // the engine gives up once the failure has recurred; never stored
	GiveUp    bool // the engine gives up at once; never stored
	Guarded   bool // a guard may have a record from the run that snoozes; see GuardedAt
}

func (a Advice) fields() bson.D {
	switch {
	case a.Permanent:
		return bson.D{is("permanent", true)}
	case a.HasDelay:
		return bson.D{is("retryAfterMs", a.Delay.Milliseconds())}
	}
	return nil
}

func decodeAdvice(failure bson.D) Advice {
	delay := document.Get(failure, "retryAfterMs")
	return Advice{
		Permanent: document.Get(failure, "permanent") == true,
		HasDelay:  delay != nil,
		Delay:     time.Duration(document.Integer(delay)) * time.Millisecond,
	}
}
