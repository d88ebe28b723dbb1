package httpidem

import (
	"encoding/json"
	"errors"
	"net/http"
	"strconv"
	"time"

	"github.com/fencepost-sim/fencepost/engine/idempotency"
)

// ErrKeyRequired means that a request has no key, and Options.RequireKey is set.
var ErrKeyRequired = idempotency.ErrKeyRequired

// ErrReplayForbidden means that Options.Revalidate denied a replay.
var ErrReplayForbidden = errors.New("idempotency_replay_forbidden")

// notReplayable is an idempotency.ErrResultNotStored with a reason for the client.
type notReplayable string

func (e notReplayable) Error() string { return string(e) }
func (notReplayable) Unwrap() error   { return idempotency.ErrResultNotStored }

// problems maps guard errors to responses. The first match wins.
var problems = []struct {
	err    error
	status int
	title  string
}{
	{ErrKeyRequired, http.StatusBadRequest, "The request has no idempotency key."},
	{idempotency.ErrKeyInvalid, http.StatusBadRequest, "The idempotency key is malformed, repeated or contradictory."},
	{idempotency.ErrTenantRequired, http.StatusBadRequest, "The request names no tenant."},
	{idempotency.ErrActorRequired, http.StatusBadRequest, "The request names no actor."},
	{idempotency.ErrInFlight, http.StatusConflict, "A request with this idempotency key is being processed."},
	{
		idempotency.ErrOutcomeUnknown, http.StatusConflict,
		"An earlier request with this idempotency key was interrupted; its outcome is unknown.",
	},
	{
		idempotency.ErrResultNotStored, http.StatusConflict,
		"A request with this idempotency key was processed; its response was not stored.",
	},
	{idempotency.ErrBodyMismatch, http.StatusUnprocessableEntity, "The idempotency key was used for another request."},
	{ErrReplayForbidden, http.StatusForbidden, "Access to the stored response is denied."},
	{
		idempotency.ErrUnavailable, http.StatusServiceUnavailable,
		"Idempotency cannot be guaranteed at the moment. This request was not run; an earlier one with this key may have been.",
	},
}

// retryUnavailable is the Retry-After value, in seconds, during a store outage.
const retryUnavailable = "1"

// writeProblem sends err as RFC 9457 problem details, with a machine-readable "code" member.
func writeProblem(w http.ResponseWriter, err error) {
	known := problems[len(problems)-1]
	for _, candidate := range problems {
		if errors.Is(err, candidate.err) {
			known = candidate
			break
		}
	}
	header := w.Header()
	header.Set("Content-Type", "application/problem+json")
	header.Set("Cache-Control", "no-store")
	inFlight, isInFlight := errors.AsType[*idempotency.InFlightError](err)
	switch {
	case isInFlight:
		header.Set("Retry-After", seconds(inFlight.RetryAfter))
	case known.status == http.StatusServiceUnavailable:
		header.Set("Retry-After", retryUnavailable)
	}
	detail, _ := errors.AsType[notReplayable](err)
	text, _ := json.Marshal(struct { // cannot fail
		Title  string `json:"title"`
		Status int    `json:"status"`
		Code   string `json:"code"`
		Detail string `json:"detail,omitempty"`
	}{known.title, known.status, known.err.Error(), string(detail)})
	w.WriteHeader(known.status)
	_, _ = w.Write(text) // the client may be gone
}

// seconds rounds d up to at least one second: zero would invite a retry that must fail.
func seconds(d time.Duration) string {
	return strconv.FormatInt(max(1, int64((d+time.Second-1)/time.Second)), 10)
}
