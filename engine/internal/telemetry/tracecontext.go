package telemetry

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.opentelemetry.io/otel/trace"
)

// A publication's trace context travels in the event's headers, in the format of W3C Trace Context.
// OpenTelemetry's own propagator does the same, but it would link all of net/http.
const (
	traceParent = "traceparent"
	traceState  = "tracestate"
	flagRandom  = trace.TraceFlags(0x02) // older versions of package trace have no name for it
	// Other flags are reserved for future versions.
	traceFlags = trace.FlagsSampled | flagRandom
)

// injectTrace puts the context's span into headers, if there is one.
func injectTrace(ctx context.Context, headers map[string]string) {
	span := trace.SpanContextFromContext(ctx)
	if !span.IsValid() {
		return
	}
	headers[traceParent] = fmt.Sprintf("00-%s-%s-%s", span.TraceID(), span.SpanID(), span.TraceFlags()&traceFlags)
	if state := span.TraceState().String(); state != "" {
		headers[traceState] = state
	}
}

// extractTrace returns a context with the remote span of the headers. It ignores malformed ones.
func extractTrace(ctx context.Context, headers bson.D) context.Context {
	values := map[string]string{}
	for _, header := range headers {
		values[header.Key], _ = header.Value.(string)
	}
	parts := strings.Split(values[traceParent], "-")
	if len(parts) < 4 || len(parts[0]) != 2 || parts[0] == "ff" || parts[0] == "00" && len(parts) != 4 {
		return ctx
	}
	traceID, errTrace := trace.TraceIDFromHex(parts[1])
	spanID, errSpan := trace.SpanIDFromHex(parts[2])
	flags, errFlags := strconv.ParseUint(parts[3], 16, 8)
	if errTrace != nil || errSpan != nil || errFlags != nil || len(parts[3]) != 2 {
		return ctx
	}
	// By the standard, a broken tracestate does not invalidate traceparent.
	state, _ := trace.ParseTraceState(values[traceState])
	return trace.ContextWithRemoteSpanContext(ctx, trace.NewSpanContext(trace.SpanContextConfig{
		TraceID: traceID, SpanID: spanID, TraceFlags: trace.TraceFlags(flags) & traceFlags, TraceState: state,
	}))
}
