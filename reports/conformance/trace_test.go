package conformance

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/fencepost-sim/fencepost/reports"
	"github.com/fencepost-sim/fencepost/reports/internal/sample"
)

// The OpenTelemetry collector and Jaeger use the same parser.
func TestTheTraceIsReadByOpenTelemetry(t *testing.T) {
	run := sample.Run(t, "heartbeat-stall")
	text := written(t, func(out *bytes.Buffer) error { return reports.WriteTrace(out, run.Journal) })
	traces, err := (&ptrace.JSONUnmarshaler{}).UnmarshalTraces(text)
	if err != nil {
		t.Fatal(err)
	}
	if services := traces.ResourceSpans().Len(); services != len(run.Journal.Processes)+1 {
		t.Errorf("%d services", services)
	}
	byID, all := map[string]ptrace.Span{}, []ptrace.Span{}
	for _, resource := range traces.ResourceSpans().All() {
		for _, span := range resource.ScopeSpans().At(0).Spans().All() {
			byID[span.SpanID().String()] = span
			all = append(all, span)
		}
	}
	for _, span := range all {
		parent, known := byID[span.ParentSpanID().String()]
		if span.Name() != "run" && !known || span.EndTimestamp() < span.StartTimestamp() ||
			known && parent.StartTimestamp() > span.StartTimestamp() {
			t.Errorf("%s: parent %t, from %v to %v", span.Name(), known, span.StartTimestamp(), span.EndTimestamp())
		}
	}
	at := slices.IndexFunc(all, func(s ptrace.Span) bool {
		return strings.HasPrefix(s.Name(), "leases E1 attempt 1 with fencing token T1")
	})
	if at < 0 || all[at].EndTimestamp().AsTime().Sub(all[at].StartTimestamp().AsTime()).Round(time.Second) != 30*time.Second {
		t.Errorf("the lease that expires is not there, or does not last 30 s: %d of %d spans", at, len(all))
	}
}

// The format requires an end for each begin event, and no overlap within a thread.
func TestTraceIsValidChromeFormat(t *testing.T) {
	run := sample.Run(t, "heartbeat-stall")
	text := written(t, func(out *bytes.Buffer) error { return reports.WriteTrace(out, run.Journal) })
	if !bytes.HasPrefix(text, []byte(`{"traceEvents":[`)) {
		t.Errorf("it begins with %.40s", text)
	}
	var trace struct {
		TraceEvents []struct {
			Name, Ph     string
			Ts, Dur      float64
			Pid, Tid, ID int
		}
	}
	if err := json.Unmarshal(text, &trace); err != nil {
		t.Fatal(err)
	}
	open, busy := map[int]float64{}, map[[2]int]float64{}
	for _, event := range trace.TraceEvents {
		switch event.Ph {
		case "b":
			open[event.ID] = event.Ts
		case "e":
			if began, is := open[event.ID]; !is || began > event.Ts {
				t.Errorf("%s ends at %v", event.Name, event.Ts)
			}
			delete(open, event.ID)
		case "X":
			thread := [2]int{event.Pid, event.Tid}
			if event.Ts < busy[thread] {
				t.Errorf("%s begins at %v, while its thread is busy", event.Name, event.Ts)
			}
			busy[thread] = event.Ts + event.Dur
		}
	}
	if len(open) > 0 || len(busy) < 10 {
		t.Errorf("%d have no end; %d threads", len(open), len(busy))
	}
}
