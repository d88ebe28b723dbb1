package telemetry

import (
	"context"
	"maps"
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"
)

// propagatorHasRandomFlag is false for versions from before level 2 of W3C Trace Context.
func propagatorHasRandomFlag() bool {
	carrier := propagation.MapCarrier{traceParent: "00-00000000000000000000000000000009-0000000000000001-03"}
	return trace.SpanContextFromContext(propagation.TraceContext{}.Extract(context.Background(), carrier)).IsValid()
}

func TestTraceHeadersMatchOpenTelemetrysPropagator(t *testing.T) {
	state, err := trace.ParseTraceState("vendor=1,other=2")
	if err != nil {
		t.Fatal(err)
	}
	for _, span := range []trace.SpanContext{
		{},
		trace.NewSpanContext(trace.SpanContextConfig{TraceID: trace.TraceID{1, 2}, SpanID: trace.SpanID{3}}),
		trace.NewSpanContext(trace.SpanContextConfig{
			TraceID: trace.TraceID{255}, SpanID: trace.SpanID{7: 9}, TraceFlags: trace.FlagsSampled, TraceState: state,
		}),
		trace.NewSpanContext(trace.SpanContextConfig{TraceID: trace.TraceID{1}, SpanID: trace.SpanID{3}, TraceFlags: 255}),
	} {
		if span.TraceFlags()&flagRandom != 0 && !propagatorHasRandomFlag() {
			continue
		}
		ctx := trace.ContextWithSpanContext(context.Background(), span)
		ours, theirs := map[string]string{}, propagation.MapCarrier{}
		injectTrace(ctx, ours)
		propagation.TraceContext{}.Inject(ctx, theirs)
		if !maps.Equal(ours, theirs) {
			t.Errorf("%v: wrote %v, want %v", span, ours, theirs)
		}
	}
	for _, parent := range []string{
		"00-00000000000000000000000000000009-0000000000000001-01", "00-00000000000000000000000000000009-0000000000000001-00", "",
		"00-00000000000000000000000000000000-0000000000000001-01", "ff-00000000000000000000000000000009-0000000000000001-01",
		"00-00000000000000000000000000000009-0000000000000001-01-more", "01-00000000000000000000000000000009-0000000000000001-01-more",
		"00-00000000000000000000000000000009-0000000000000001-1", "nonsense", "00-0009-01-01",
		"01-00000000000000000000000000000009",
		"0-00000000000000000000000000000009-0000000000000001-01", "000-00000000000000000000000000000009-0000000000000001-01",
		"00-00000000000000000000000000000009-000000000000000x-01", "00-00000000000000000000000000000009-0000000000000000-01",
		"00-0000000000000000000000000000000x-0000000000000001-01", "00-00000000000000000000000000000009-0000000000000001-0x",
		"00-00000000000000000000000000000009-0000000000000001-03", "01-00000000000000000000000000000009-0000000000000001-ff",
	} {
		for _, state := range []string{"vendor=1", "vendor=1,vendor=2", "broken"} {
			headers := bson.D{{Key: traceParent, Value: parent}, {Key: traceState, Value: state}}
			ours := trace.SpanContextFromContext(extractTrace(context.Background(), headers))
			carrier := propagation.MapCarrier{traceParent: parent, traceState: state}
			theirs := trace.SpanContextFromContext(propagation.TraceContext{}.Extract(context.Background(), carrier))
			if !ours.Equal(theirs) && (ours.TraceFlags()&flagRandom == 0 || propagatorHasRandomFlag()) {
				t.Errorf("%q, %q: read %v, want %v", parent, state, ours, theirs)
			}
		}
	}
}
