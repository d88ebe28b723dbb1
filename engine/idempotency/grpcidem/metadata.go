package grpcidem

import (
	"context"
	"net/url"
	"runtime"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/fencepost-sim/fencepost/engine/idempotency/internal/annex"
)

// Metadata is stored under these field numbers, after the response or status. It is URL-encoded,
// which keeps binary values and their order.
const (
	headerField  protowire.Number = 1000
	trailerField protowire.Number = 1001
)

// recorder is the handler's transport stream. It forwards metadata, and records it for replays.
//
// It hides the transport's errors: once the client has disconnected every call fails, and a handler
// that returned that error after its effect would release the key.
type recorder struct {
	call   context.Context // holds the real stream
	method string

	mu              sync.Mutex
	header, trailer metadata.MD
}

func newRecorder(call context.Context, method string) *recorder {
	return &recorder{call: call, method: method}
}

func (r *recorder) Method() string { return r.method }

func (r *recorder) SetHeader(md metadata.MD) error  { return r.record(&r.header, md, grpc.SetHeader) }
func (r *recorder) SendHeader(md metadata.MD) error { return r.record(&r.header, md, grpc.SendHeader) }
func (r *recorder) SetTrailer(md metadata.MD) error { return r.record(&r.trailer, md, grpc.SetTrailer) }

func (r *recorder) record(in *metadata.MD, md metadata.MD, send func(context.Context, metadata.MD) error) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	*in = metadata.Join(*in, md)
	in.Delete("set-cookie") // it would be replayed to anyone with the key
	_ = send(r.call, md)
	return nil
}

// Annex implements annex.Source.
func (r *recorder) Annex() annex.Fields {
	r.mu.Lock()
	defer r.mu.Unlock()
	return appendMetadata(appendMetadata(nil, headerField, r.header), trailerField, r.trailer)
}

func appendMetadata(to []byte, field protowire.Number, md metadata.MD) []byte {
	if len(md) == 0 {
		return to
	}
	to = protowire.AppendTag(to, field, protowire.BytesType)
	return protowire.AppendString(to, url.Values(md).Encode())
}

// replay sets the metadata of a stored message on the call.
func (r *recorder) replay(stored []byte) {
	for len(stored) > 0 {
		field, _, size := protowire.ConsumeField(stored)
		if size < 0 {
			return
		}
		if field == headerField || field == trailerField {
			text, _ := protowire.ConsumeString(stored[protowire.SizeTag(field):])
			values, _ := url.ParseQuery(text) // appendMetadata wrote it
			set := grpc.SetHeader
			if field == trailerField {
				set = grpc.SetTrailer
			}
			_ = set(r.call, metadata.MD(values)) // the client may be gone
		}
		stored = stored[size:]
	}
}

// install makes the recorder the transport stream of the handler's context.
func (r *recorder) install(ctx context.Context) context.Context {
	return handlerContext{grpc.NewContextWithServerTransportStream(ctx, r)}
}

type handlerContext struct{ context.Context }

func (c handlerContext) Value(key any) any {
	value := c.Context.Value(key)
	if r, ok := value.(*recorder); ok && callerNeedsRealStream() {
		return r.call.Value(key)
	}
	return value
}

// callerNeedsRealStream recognises grpc's two compression functions. They assert an internal stream
// type, so they fail on any wrapper, and only the stack tells their lookup from SetHeader's.
func callerNeedsRealStream() bool {
	var stack [32]uintptr
	frames := runtime.CallersFrames(stack[:runtime.Callers(2, stack[:])])
	for frame, more := frames.Next(); more; frame, more = frames.Next() {
		switch frame.Function {
		case "google.golang.org/grpc.SetSendCompressor", "google.golang.org/grpc.ClientSupportedCompressors":
			return true
		}
	}
	return false
}
