package net

import (
	"context"
	"internal/nettrace"
	"runtime"
)

// simTraceOf returns the hooks of httptrace for a dial of an ordinary test, or nil.
func simTraceOf(ctx context.Context) (trace *nettrace.Trace) {
	if runtime.SimInTest() && ctx != nil {
		trace, _ = ctx.Value(nettrace.TraceKey{}).(*nettrace.Trace)
	}
	return trace
}

func (d *Dialer) simTracedDial(ctx context.Context, trace *nettrace.Trace, network, address string) (Conn, error) {
	if trace.ConnectStart != nil {
		trace.ConnectStart(network, address)
	}
	c, err := d.DialContext(context.WithValue(ctx, nettrace.TraceKey{}, nil), network, address)
	if trace.ConnectDone != nil {
		trace.ConnectDone(network, address, err)
	}
	return c, err
}
