package grpcidem_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/claims"
	"github.com/fencepost-sim/fencepost/engine/idempotency/grpcidem"
	"github.com/fencepost-sim/fencepost/engine/idempotency/idemtest"
	"github.com/fencepost-sim/fencepost/internal/testutil/testguard"
)

func newGuard(t *testing.T, config idempotency.Config) *idempotency.Guard {
	t.Helper()
	config.DisableSweeper = true
	g, err := idempotency.Init(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = g.Shutdown(context.Background()) })
	return g
}

// call holds the inputs of a key.
type call struct{ tenant, actor, key, method string }

func (c call) context(t *testing.T) context.Context {
	ctx := context.WithValue(context.WithValue(t.Context(), idempotency.TenantID, c.tenant), idempotency.Subject, c.actor)
	return metadata.NewIncomingContext(ctx, metadata.Pairs(grpcidem.KeyMetadata, c.key))
}

// invoke calls an interceptor as a server does.
func (c call) invoke(t *testing.T, intercept grpc.UnaryServerInterceptor, handler grpc.UnaryHandler) error {
	t.Helper()
	_, err := intercept(c.context(t), wrapperspb.String("r"), &grpc.UnaryServerInfo{FullMethod: c.method}, handler)
	return err
}

func invokeDefault(t *testing.T, intercept grpc.UnaryServerInterceptor, handler grpc.UnaryHandler) error {
	t.Helper()
	return call{"t", "a", "k", method}.invoke(t, intercept, handler)
}

func TestKeysAreScopedByTenantActorAndMethod(t *testing.T) {
	intercept := grpcidem.UnaryServerInterceptor(newGuard(t, idempotency.Config{Store: &idemtest.Memory{}}),
		grpcidem.Options{AllMethods: true})
	for _, c := range []call{
		{"t", "a", "k", method}, {"t2", "a", "k", method}, {"t", "a2", "k", method}, {"t", "a", "k2", method},
		{"t", "a", "K", method}, {"t", "a", "k", method + "2"},
	} {
		ran := false
		err := c.invoke(t, intercept, func(context.Context, any) (any, error) {
			ran = true
			return wrapperspb.String("x"), nil
		})
		if err != nil || !ran {
			t.Errorf("%+v: ran %v, %v", c, ran, err)
		}
	}
}

// cannedStore returns the same result for every claim.
type cannedStore struct {
	claims.Store
	result claims.ClaimResult
}

func (a cannedStore) Claim(context.Context, claims.Key, claims.ClaimRequest) (claims.ClaimResult, error) {
	return a.result, nil
}

func TestUnreplayableCallIsFailedPrecondition(t *testing.T) {
	for want, result := range map[error]claims.ClaimResult{
		idempotency.ErrOutcomeUnknown:  {State: claims.Pinned},
		idempotency.ErrResultNotStored: {State: claims.Replay, Result: claims.Result{Kind: claims.NotStored}},
	} {
		store := cannedStore{result: result}
		intercept := grpcidem.UnaryServerInterceptor(newGuard(t, idempotency.Config{Store: store}), grpcidem.Options{AllMethods: true})
		err := invokeDefault(t, intercept, nil)
		if status.Code(err) != codes.FailedPrecondition || status.Convert(err).Message() != want.Error() {
			t.Errorf("%v: got %v", want, err)
		}
	}
}

// The client did not cancel, and may retry.
func TestLostClaimIsAborted(t *testing.T) {
	for name, row := range map[string]struct {
		handlerErr func(context.Context) error
		want       codes.Code
		kept       bool // the claim is not lost
	}{
		"its context's error": {func(ctx context.Context) error { return ctx.Err() }, codes.Aborted, false},
		"the cause":           {context.Cause, codes.Aborted, false},
		"the status": {
			func(ctx context.Context) error { return status.FromContextError(ctx.Err()).Err() }, codes.Aborted, false,
		},
		"an error of its own": {
			func(context.Context) error { return status.Error(codes.DataLoss, "half done") }, codes.DataLoss, false,
		},
		"nothing":                 {func(context.Context) error { return nil }, codes.OK, false},
		"what another guard said": {func(context.Context) error { return idempotency.ErrUnavailable }, codes.Unknown, true},
		"that it has given up":    {func(context.Context) error { return status.Error(codes.Canceled, "enough") }, codes.Canceled, true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				store := &idemtest.Memory{}
				intercept := grpcidem.UnaryServerInterceptor(newGuard(t, idempotency.Config{Store: store}), grpcidem.Options{
					AllMethods: true,
				})
				err := invokeDefault(t, intercept, func(ctx context.Context, _ any) (any, error) {
					if !row.kept {
						store.Flush()
						<-ctx.Done()
					}
					return nil, row.handlerErr(ctx)
				})
				if status.Code(err) != row.want {
					t.Errorf("got %v, want %v", err, row.want)
				}
			})
		})
	}
}

func TestResolverFailureIsInvalidArgumentAndReported(t *testing.T) {
	var reported error
	guard := newGuard(t, idempotency.Config{Store: &idemtest.Memory{}, OnError: func(err error) { reported = err }})
	for name, fail := range map[string]error{"someone": errors.New("no such api key"), "": nil} {
		resolve := func(context.Context) (string, error) { return name, fail }
		for want, options := range map[error]grpcidem.Options{
			idempotency.ErrTenantRequired: {AllMethods: true, Tenant: resolve},
			idempotency.ErrActorRequired:  {AllMethods: true, Actor: resolve},
		} {
			reported = nil
			err := invokeDefault(t, grpcidem.UnaryServerInterceptor(guard, options), nil)
			if status.Code(err) != codes.InvalidArgument || status.Convert(err).Message() != want.Error() {
				t.Errorf("%q, %v: got %v, want %v", name, fail, err, want)
			}
			if !errors.Is(reported, fail) || errors.Is(reported, want) != (fail != nil) {
				t.Errorf("%q, %v: reported %v", name, fail, reported)
			}
		}
	}
}

// If the stored format changed, clients that retry during a deploy would be charged twice, or
// rejected.
func TestStoredFormatIsStable(t *testing.T) {
	store := &testguard.RecordingStore{}
	intercept := grpcidem.UnaryServerInterceptor(newGuard(t, idempotency.Config{Store: store}), grpcidem.Options{AllMethods: true})
	if err := invokeDefault(t, intercept, func(context.Context, any) (any, error) { return wrapperspb.String("x"), nil }); err != nil {
		t.Error(err)
	}
	const payload = "\n\x2ftype.googleapis.com/google.protobuf.StringValue\x12\x03\n\x01x"
	if store.Key != "req:46b61bdcacdce8543705258aa3b0ffe91908d3912d7a370676a93610e50ea4dd" ||
		store.Fingerprint != "p1:08b36b7e1c27df530564c40d64a1f001416cf61f3852730ce3538e072d3afae3" || string(store.Payload) != payload {
		t.Errorf("key %s, fingerprint %s, answer %q", store.Key, store.Fingerprint, store.Payload)
	}
}

func TestNonProtoResponseIsNotReplayed(t *testing.T) {
	intercept := grpcidem.UnaryServerInterceptor(newGuard(t, idempotency.Config{Store: &idemtest.Memory{}}),
		grpcidem.Options{AllMethods: true})
	for _, want := range []codes.Code{codes.OK, codes.FailedPrecondition} {
		err := invokeDefault(t, intercept, func(context.Context, any) (any, error) { return "text", nil })
		if status.Code(err) != want {
			t.Errorf("got %v, want %v", err, want)
		}
	}
	for _, request := range []any{"text", wrapperspb.String("\xff")} {
		_, err := intercept(call{"t", "a", "k", method}.context(t), request, &grpc.UnaryServerInfo{FullMethod: method}, nil)
		if status.Code(err) != codes.Internal {
			t.Errorf("a request that cannot be written, %v: %v", request, err)
		}
	}
}

func TestCancelWithClientCancelsHandler(t *testing.T) {
	for _, wanted := range []bool{false, true} {
		guard := newGuard(t, idempotency.Config{Store: &idemtest.Memory{}})
		intercept := grpcidem.UnaryServerInterceptor(guard, grpcidem.Options{AllMethods: true, CancelWithClient: wanted})
		client, cancel := context.WithCancel(call{"t", "a", "k", method}.context(t))
		_, _ = intercept(client, wrapperspb.String("r"), &grpc.UnaryServerInfo{FullMethod: method},
			func(ctx context.Context, _ any) (any, error) {
				if cancel(); (ctx.Err() != nil) != wanted {
					t.Errorf("CancelWithClient %v: %v", wanted, ctx.Err())
				}
				return wrapperspb.String("x"), nil
			})
	}
}

// A 30 s lease does not mean that the handler takes that long.
func TestRetryInfoFollowsMethodLatency(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		intercept := grpcidem.UnaryServerInterceptor(newGuard(t, idempotency.Config{Store: &idemtest.Memory{}}),
			grpcidem.Options{AllMethods: true})
		_ = call{"t", "a", "k1", method}.invoke(t, intercept, func(context.Context, any) (any, error) {
			time.Sleep(2 * time.Second)
			return wrapperspb.String("x"), nil
		})
		for name, want := range map[string]time.Duration{method: 2 * time.Second, method + "2": 30 * time.Second} {
			c := call{"t", "a", "k2", name}
			_ = c.invoke(t, intercept, func(context.Context, any) (any, error) {
				details := status.Convert(c.invoke(t, intercept, nil)).Details()
				if retry, ok := details[0].(*errdetails.RetryInfo); !ok || retry.GetRetryDelay().AsDuration() != want {
					t.Errorf("%s: %v, want %v", name, details, want)
				}
				return wrapperspb.String("x"), nil
			})
		}
	})
}

// headerRecorder records the header metadata sent to the client.
type headerRecorder struct {
	grpc.ServerTransportStream
	header metadata.MD
}

func (s *headerRecorder) SetHeader(header metadata.MD) error {
	s.header = metadata.Join(s.header, header)
	return nil
}

func TestUnguardedResponseIsMarkedUnstored(t *testing.T) {
	store := &idemtest.Failing{
		Store:  &idemtest.Memory{},
		Always: map[idemtest.Step]idemtest.Failure{idemtest.StepClaim: idemtest.LoseRequest},
	}
	guard := newGuard(t, idempotency.Config{Store: store, FailOpen: true, OnError: func(error) {}})
	intercept, client := grpcidem.UnaryServerInterceptor(guard, grpcidem.Options{AllMethods: true}), &headerRecorder{}
	ctx := grpc.NewContextWithServerTransportStream(call{"t", "a", "k", method}.context(t), client)
	_, err := intercept(ctx, wrapperspb.String("r"), &grpc.UnaryServerInfo{FullMethod: method}, func(context.Context, any) (any, error) {
		return wrapperspb.String("x"), nil
	})
	if got := client.header.Get(grpcidem.StoredMetadata); err != nil || len(got) != 1 || got[0] != "false" {
		t.Errorf("%v, %v", client.header, err)
	}
}

type services map[string]grpc.ServiceInfo

func (s services) GetServiceInfo() map[string]grpc.ServiceInfo { return s }

func TestCheckRejectsUnknownAndStreamingMethods(t *testing.T) {
	registered := services{"payments.v1.Payments": {Methods: []grpc.MethodInfo{
		{Name: "Charge"}, {Name: "Upload", IsClientStream: true}, {Name: "Watch", IsServerStream: true},
	}}}
	for name, valid := range map[string]bool{"Charge": true, "Upload": false, "Watch": false, "Chrage": false} {
		err := grpcidem.Check(registered, grpcidem.Options{Methods: []string{"/payments.v1.Payments/" + name}})
		var configErr *idempotency.ConfigurationError
		if (err == nil) != valid || err != nil && (!errors.As(err, &configErr) || configErr.Value != "/payments.v1.Payments/"+name) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if err := grpcidem.Check(registered, grpcidem.Options{AllMethods: true}); err != nil {
		t.Error(err)
	}
	if err := grpcidem.Check(grpc.NewServer(), grpcidem.Options{Methods: []string{method}}); err == nil {
		t.Error("a server without services has the method")
	}
}

func TestMethodsSliceIsCopied(t *testing.T) {
	methods, runs := []string{method}, 0
	intercept := grpcidem.UnaryServerInterceptor(newGuard(t, idempotency.Config{Store: &idemtest.Memory{}}),
		grpcidem.Options{Methods: methods})
	methods[0] = "/payments.v1.Payments/Refund"
	for range 2 {
		err := invokeDefault(t, intercept, func(context.Context, any) (any, error) {
			runs++
			return wrapperspb.String("x"), nil
		})
		if err != nil || runs != 1 {
			t.Errorf("%d runs, %v", runs, err)
		}
	}
}
