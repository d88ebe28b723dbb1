package engine

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/host"
)

// outcome is what became of a handler.
type outcome struct {
	started bool
	left    bool     // the process had unsubscribed from the topic, so it was not started
	failure *failure // nil for success
	stopped bool     // when it returned it had been told that the lease is lost
}

func (o outcome) problem() string {
	if o.failure == nil {
		return ""
	}
	return o.failure.message
}

// failure is the error record of an attempt.
type failure struct {
	code, name, message, stack string
	advice                     retryAdvice
}

// Longest texts that an error record holds, in bytes: an oversized error must not make the write
// that records it fail.
const (
	longestName    = 256
	longestMessage = 2048
	longestStack   = 4096
)

func (f failure) document() bson.D {
	document := bson.D{
		is("code", f.code),
		is("name", bounded(f.name, longestName)),
		is("message", bounded(f.message, longestMessage)),
	}
	if f.stack != "" {
		document = append(document, is("stack", bounded(f.stack, longestStack)))
	}
	return append(document, f.advice.fields()...)
}

func bounded(text string, most int) string {
	text = strings.ToValidUTF8(text, "\uFFFD")
	if len(text) <= most {
		return text
	}
	return strings.ToValidUTF8(text[:most-len("…")], "") + "…"
}

// call runs the handler unless the lease or the subscription is over, and notes the outcome
// whatever the handler does: return, panic with any value, or end its goroutine (as t.FailNow
// does). Nothing gives the turn away between the check and the start.
func (x *execution) call(ctx context.Context, deliver deliverFunc, event eventDocument) {
	w := x.workers
	result := outcome{}
	defer func() {
		x.outcome = &result
		x.signal.Broadcast()
	}()
	stopped := errors.Is(context.Cause(ctx), ErrLeaseLost) // also if the lease was renewed since
	if result.left = !x.topic.subscribed; result.left || x.lost || stopped || w.host.Monotonic() >= x.deadline {
		return
	}
	result = outcome{started: true, failure: &failure{code: CodeHandlerError, name: "Goexit", message: "the handler ended its goroutine"}}
	w.host.GiveWay(func() {
		// Until this task has its turn again the worker may cancel what has returned already.
		defer func() { result.stopped = errors.Is(context.Cause(ctx), ErrLeaseLost) }()
		ctx, span := w.handlerSpan(ctx, event, x.attempt)
		defer func() { endSpan(span, result.problem()) }()
		result.failure = guard(func() error { return deliver(ctx, event, x.attempt) }, result.failure)
	})
}

// guard calls the handler and describes how it failed. If the goroutine ends it does not return.
func guard(handler func() error, unfinished *failure) (result *failure) {
	result = unfinished
	defer func() {
		if value := recover(); value != nil {
			host.Rethrow(value)
			result = &failure{code: CodeHandlerError, name: "panic", message: describe(value), stack: panicStack()}
		}
	}()
	err := handler()
	if err == nil {
		return nil
	}
	advice, cause := adviceOf(err)
	return &failure{code: CodeHandlerError, name: fmt.Sprintf("%T", cause), message: describe(cause), advice: advice}
}

// unreadable stands for a value whose own methods panic.
const unreadable = "(unreadable value)"

// describe writes a value that a stranger made, whose methods may panic.
func describe(value any) (text string) {
	defer func() {
		if recovered := recover(); recovered != nil {
			host.Rethrow(recovered)
			text = unreadable
		}
	}()
	switch v := value.(type) {
	case error:
		if nilReceiver(v) {
			return fmt.Sprintf("nil %T", v)
		}
		return v.Error()
	default:
		return fmt.Sprint(v)
	}
}

func nilReceiver(err error) bool {
	v := reflect.ValueOf(err)
	return v.Kind() == reflect.Pointer && v.IsNil()
}
