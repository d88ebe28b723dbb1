package world

// How outside APIs fail, other than by a lost connection.

import (
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	in "github.com/fencepost-sim/fencepost/internal/core/plan/injection"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
	"github.com/fencepost-sim/fencepost/internal/core/world/backend"
)

// Package sim may not import net/http.
const (
	statusTooManyRequests = 429
	statusServerError     = 500
)

// The status codes of gRPC that the search tries.
const grpcDeadlineExceeded, grpcResourceExhausted, grpcInternal, grpcUnavailable = 4, 8, 13, 14

func init() {
	aRequest := in.Requirement{What: "a request to a host of World.Serve", Holds: in.Of(faultspec.HTTP)}
	define(definition{Kind: faults.RateLimit, Cause: in.FailedCall, Needs: aRequest, Tries: []try{{Position: before, At: in.Call, Spans: restarting}}},
		func(t *Task, f faults.Fault) {
			w := t.process.world
			if w.rateLimits == nil {
				w.rateLimits = map[string]time.Duration{}
			}
			w.rateLimits[f.Point] = max(w.rateLimits[f.Point], w.now+f.Span)
			w.HoldWhileAlive(f.Span, func() {})
		})

	afterEffect := []try{{Position: unanswered, At: in.Call}}
	define(definition{Kind: faults.ServerError, Cause: in.UnknownResult, Needs: aRequest, Tries: afterEffect},
		func(t *Task, _ faults.Fault) { t.failure = backend.HTTPFailure{Status: statusServerError} })
	define(definition{Kind: faults.TruncateBody, Cause: in.UnknownResult, Needs: aRequest, Tries: afterEffect},
		func(t *Task, _ faults.Fault) { t.failure = backend.HTTPFailure{Truncated: true} })

	// link.Send applies it.
	in.Define(definition{
		Kind:  faults.GRPCError,
		Cause: in.FailedCall,
		Needs: in.Requirement{What: "a gRPC call without TLS, to a server of the test", Holds: in.Doing(operation.CallsGRPC)},
		Tries: []try{{Position: before, At: in.Call}, {Position: unanswered, At: in.Call}},
		Counts: func(f faults.Fault) []int {
			if f.Position == before {
				return []int{grpcUnavailable, grpcResourceExhausted}
			}
			return []int{grpcUnavailable, grpcDeadlineExceeded, grpcInternal}
		},
	})
}

// rateLimited returns the refusal of a request to a point whose rate limit is exhausted, or nil.
func (w *World) rateLimited(point string) error {
	if left := w.rateLimits[point] - w.now; left > 0 {
		return backend.HTTPFailure{Status: statusTooManyRequests, RetryAfter: left}
	}
	return nil
}
