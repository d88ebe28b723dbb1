package grpcidem_test

import (
	"context"
	"errors"
	"slices"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/fencepost-sim/fencepost/engine/idempotency/grpcidem"
)

func TestMetadataSetAfterDisconnectIsReplayed(t *testing.T) {
	for _, code := range []codes.Code{codes.OK, codes.NotFound} {
		retry := metadata.AppendToOutgoingContext(t.Context(), defaultMetadata...)
		first, cancel := context.WithCancel(retry)
		calls := make(chan context.Context, 1)
		options := grpcidem.Options{AllMethods: true, Tenant: func(ctx context.Context) (string, error) {
			if first.Err() == nil {
				calls <- ctx
				close(calls)
			}
			return "t1", nil
		}}
		s := serve(t, options, func(ctx context.Context, _ *structpb.Struct) (*wrapperspb.StringValue, error) {
			cancel()
			if call, ok := <-calls; ok {
				<-call.Done()
			}
			if err := errors.Join(
				grpc.SetHeader(ctx, metadata.Pairs("receipt", "2", "set-cookie", "secret")),
				grpc.SendHeader(ctx, metadata.Pairs("receipt", "1")),
				grpc.SetTrailer(ctx, metadata.Pairs("proof-bin", "\x00\xff&;")),
			); err != nil {
				return nil, err
			}
			return wrapperspb.String("paid"), status.Error(code, "no such card")
		})
		var header, trailer metadata.MD
		invoke := func(ctx context.Context) codes.Code {
			return status.Code(s.client.Invoke(ctx, method, &structpb.Struct{}, &wrapperspb.StringValue{},
				grpc.Header(&header), grpc.Trailer(&trailer)))
		}
		got := invoke(first)
		for got == codes.Canceled || got == codes.Aborted {
			got = invoke(retry)
		}
		if got != code || s.runs.Load() != 1 {
			t.Errorf("got %v after %d runs, want %v after 1", got, s.runs.Load(), code)
		}
		if !slices.Equal(header["receipt"], []string{"2", "1"}) || header["set-cookie"] != nil ||
			!slices.Equal(trailer["proof-bin"], []string{"\x00\xff&;"}) {
			t.Errorf("%v: header %q, trailer %q", code, header, trailer)
		}
	}
}

func TestGuardedHandlerCanUseTransportStream(t *testing.T) {
	s := serve(t, grpcidem.Options{AllMethods: true}, func(ctx context.Context, _ *structpb.Struct) (*wrapperspb.StringValue, error) {
		name, _ := grpc.Method(ctx)
		_, err := grpc.ClientSupportedCompressors(ctx)
		return wrapperspb.String(name), errors.Join(err,
			grpc.SetSendCompressor(ctx, "identity"), grpc.SetHeader(ctx, metadata.Pairs("receipt", "1")))
	})
	if a := s.expect(codes.OK, "", 1, s.call(1, defaultMetadata...)); a.text != method || len(a.header["receipt"]) != 1 {
		t.Errorf("got %+v", a)
	}
}

func TestRequireKeyAppliesToGuardedMethodsOnly(t *testing.T) {
	pay := func(context.Context, *structpb.Struct) (*wrapperspb.StringValue, error) {
		return wrapperspb.String("paid"), nil
	}
	s := serve(t, grpcidem.Options{AllMethods: true, RequireKey: true}, pay)
	s.expect(codes.InvalidArgument, "idempotency_key_required", 0, s.call(1))
	s.expect(codes.OK, "", 1, s.call(1, defaultMetadata...))
	s = serve(t, grpcidem.Options{Methods: []string{"/other.Service/Method"}, RequireKey: true}, pay)
	s.expect(codes.OK, "", 1, s.call(1))
}
