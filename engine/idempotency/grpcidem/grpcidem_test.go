package grpcidem_test

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/grpcidem"
	"github.com/fencepost-sim/fencepost/engine/idempotency/idemtest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// method belongs to a one-method service that is registered without generated code.
const method = "/payments.v1.Payments/Charge"

type charge func(ctx context.Context, request *structpb.Struct) (*wrapperspb.StringValue, error)

type service struct {
	*testing.T
	client *grpc.ClientConn
	store  *idemtest.Failing
	runs   atomic.Int64
}

// serve starts a real server and client. Authentication trusts the tenant and actor metadata.
func serve(t *testing.T, options grpcidem.Options, handle charge) *service {
	t.Helper()
	s := &service{T: t, store: &idemtest.Failing{Store: &idemtest.Memory{}}}
	guard, err := idempotency.Init(t.Context(), idempotency.Config{Store: s.store, DisableSweeper: true})
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer(grpc.ChainUnaryInterceptor(authenticate, grpcidem.UnaryServerInterceptor(guard, options)))
	server.RegisterService(&grpc.ServiceDesc{
		ServiceName: "payments.v1.Payments", HandlerType: (*any)(nil),
		Methods: []grpc.MethodDesc{{MethodName: "Charge", Handler: func(
			_ any, ctx context.Context, decode func(any) error, chain grpc.UnaryServerInterceptor,
		) (any, error) {
			request := &structpb.Struct{}
			if err := decode(request); err != nil {
				return nil, err
			}
			return chain(ctx, request, &grpc.UnaryServerInfo{FullMethod: method}, func(ctx context.Context, request any) (any, error) {
				s.runs.Add(1)
				return handle(ctx, request.(*structpb.Struct))
			})
		}}},
	}, nil)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	served := make(chan error, 1)
	go func() { served <- server.Serve(listener) }()
	s.client, err = grpc.NewClient(listener.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = s.client.Close()
		server.GracefulStop()
		if err := errors.Join(<-served, guard.Shutdown(context.Background())); err != nil {
			t.Error(err)
		}
	})
	return s
}

func authenticate(ctx context.Context, request any, _ *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
	incoming, _ := metadata.FromIncomingContext(ctx)
	if tenant := incoming.Get("tenant"); len(tenant) > 0 {
		ctx = context.WithValue(ctx, idempotency.TenantID, tenant[0])
	}
	if actor := incoming.Get("actor"); len(actor) > 0 {
		ctx = context.WithValue(ctx, idempotency.Subject, actor[0])
	}
	return next(ctx, request)
}

type response struct {
	text   string
	status *status.Status
	header metadata.MD
}

func (a response) replayed() bool { return len(a.header.Get("idempotency-replayed")) == 1 }

// call charges an amount, with the given metadata pairs.
func (s *service) call(amount float64, pairs ...string) response {
	s.Helper()
	request, err := structpb.NewStruct(map[string]any{"amount": amount, "note": "x", "b": true})
	if err != nil {
		s.Fatal(err)
	}
	var a response
	var reply wrapperspb.StringValue
	err = s.client.Invoke(metadata.AppendToOutgoingContext(s.Context(), pairs...), method, request, &reply, grpc.Header(&a.header))
	a.text, a.status = reply.GetValue(), status.Convert(err)
	return a
}

var defaultMetadata = []string{"idempotency-key", "k1", "tenant", "t1", "actor", "a1"}

func (s *service) expect(code codes.Code, message string, runs int64, a response) response {
	s.Helper()
	if a.status.Code() != code || a.status.Message() != message || s.runs.Load() != runs {
		s.Errorf("got %v %q after %d runs, want %v %q after %d", a.status.Code(), a.status.Message(), s.runs.Load(), code, message, runs)
	}
	return a
}

var guarded = grpcidem.Options{Methods: []string{method}}

func charged(context.Context, *structpb.Struct) (*wrapperspb.StringValue, error) {
	return wrapperspb.String("receipt 1"), nil
}

func TestSuccessIsReplayedWithHeader(t *testing.T) {
	s := serve(t, guarded, charged)
	first := s.expect(codes.OK, "", 1, s.call(1, defaultMetadata...))
	second := s.expect(codes.OK, "", 1, s.call(1, defaultMetadata...))
	if first.replayed() || !second.replayed() || first.text != "receipt 1" || second.text != first.text {
		t.Errorf("first %+v, second %+v", first, second)
	}
	for _, key := range [][]string{{"x-nodii-idempotency-key", `"k1"`}, {"x-nodii-idempotency-key", "k1", "idempotency-key", "k1"}} {
		if other := s.expect(codes.OK, "", 1, s.call(1, append(key, defaultMetadata[2:]...)...)); !other.replayed() {
			t.Errorf("%q is another key", key)
		}
	}
}

// The handler honors its context. The client cancels during the payment, and retries.
func TestCancellingClientIsChargedOnce(t *testing.T) {
	started, left := make(chan bool), make(chan bool)
	s := serve(t, guarded, func(ctx context.Context, _ *structpb.Struct) (*wrapperspb.StringValue, error) {
		started <- true
		<-left
		return wrapperspb.String("paid"), ctx.Err()
	})
	cancellable, cancel := context.WithCancel(metadata.AppendToOutgoingContext(t.Context(), defaultMetadata...))
	go func() { <-started; cancel() }()
	err := s.client.Invoke(cancellable, method, &structpb.Struct{}, &wrapperspb.StringValue{})
	if status.Code(err) != codes.Canceled {
		t.Errorf("the client that gave up got %v", err)
	}
	left <- true
	for status.Code(err) != codes.OK { // the key is in flight until the first call ends
		var reply wrapperspb.StringValue
		err = s.client.Invoke(metadata.AppendToOutgoingContext(t.Context(), defaultMetadata...), method, &structpb.Struct{}, &reply)
		if code := status.Code(err); code != codes.OK && code != codes.Aborted {
			t.Fatalf("the retry got %v", err)
		}
	}
	if runs := s.runs.Load(); runs != 1 {
		t.Errorf("%d charges", runs)
	}
}

func TestUnkeyedAndUnlistedCallsPassThrough(t *testing.T) {
	for name, c := range map[string]struct {
		options grpcidem.Options
		pairs   []string
	}{
		"no key":              {guarded, nil},
		"not on the list":     {grpcidem.Options{Methods: []string{"/other.Service/Method"}}, defaultMetadata},
		"no key, all methods": {grpcidem.Options{AllMethods: true}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			s := serve(t, c.options, charged)
			for runs := range int64(2) {
				s.expect(codes.OK, "", runs+1, s.call(1, c.pairs...))
			}
		})
	}
	s := serve(t, grpcidem.Options{AllMethods: true}, charged)
	s.call(1, defaultMetadata...)
	s.expect(codes.OK, "", 1, s.call(1, defaultMetadata...))
}

func TestIdentityAndKeyFailClosed(t *testing.T) {
	s := serve(t, guarded, charged)
	for message, pairs := range map[string][]string{
		"idempotency_tenant_required": {"idempotency-key", "k1", "actor", "a1"},
		"idempotency_actor_required":  {"idempotency-key", "k1", "tenant", "t1"},
		"idempotency_key_invalid":     {"idempotency-key", "a b"},
	} {
		s.expect(codes.InvalidArgument, message, 0, s.call(1, pairs...))
	}
	for _, pairs := range [][]string{
		{"idempotency-key", "k1", "idempotency-key", "k1"},
		{"idempotency-key", "k1", "x-nodii-idempotency-key", "k2"}, {"x-nodii-idempotency-key", ""},
	} {
		s.expect(codes.InvalidArgument, "idempotency_key_invalid", 0, s.call(1, append(pairs, defaultMetadata[2:]...)...))
	}
	tenantWide := serve(t, grpcidem.Options{Methods: []string{method}, Scope: idempotency.TenantScope}, charged)
	tenantWide.expect(codes.OK, "", 1, tenantWide.call(1, "idempotency-key", "k1", "tenant", "t1"))
	tenantWide.expect(codes.OK, "", 1, tenantWide.call(1, defaultMetadata...))
}

func TestMismatchIsFailedPreconditionAndInFlightIsAborted(t *testing.T) {
	var s *service
	s = serve(t, guarded, func(context.Context, *structpb.Struct) (*wrapperspb.StringValue, error) {
		a := s.expect(codes.Aborted, "idempotency_in_flight", 1, s.call(1, defaultMetadata...))
		var retry *errdetails.RetryInfo
		for _, detail := range a.status.Details() {
			retry, _ = detail.(*errdetails.RetryInfo)
		}
		if left := retry.GetRetryDelay().AsDuration(); left <= 0 || left > 30*time.Second {
			t.Errorf("RetryInfo says %v", left)
		}
		s.expect(codes.FailedPrecondition, "idempotency_key_body_mismatch", 1, s.call(2, defaultMetadata...))
		return wrapperspb.String("done"), nil
	})
	s.expect(codes.OK, "", 1, s.call(1, defaultMetadata...))
	s.expect(codes.FailedPrecondition, "idempotency_key_body_mismatch", 1, s.call(2, defaultMetadata...))
}

func TestOnlyApplicationErrorsAreReplayed(t *testing.T) {
	var next error
	s := serve(t, guarded, func(context.Context, *structpb.Struct) (*wrapperspb.StringValue, error) { return nil, next })
	next = status.Error(codes.Unavailable, "try again")
	s.expect(codes.Unavailable, "try again", 1, s.call(1, defaultMetadata...))
	rejected, err := status.New(codes.NotFound, "no card").WithDetails(durationpb.New(7))
	if err != nil {
		t.Fatal(err)
	}
	next = rejected.Err()
	s.expect(codes.NotFound, "no card", 2, s.call(1, defaultMetadata...))
	next = nil
	a := s.expect(codes.NotFound, "no card", 2, s.call(1, defaultMetadata...))
	if !a.replayed() || len(a.status.Details()) != 1 {
		t.Errorf("got %+v", a)
	}
}

func TestOutageIsUnavailable(t *testing.T) {
	s := serve(t, guarded, charged)
	s.store.Always = map[idemtest.Step]idemtest.Failure{idemtest.StepClaim: idemtest.LoseRequest}
	s.expect(codes.Unavailable, "idempotency_unavailable", 0, s.call(1, defaultMetadata...))
}

func TestUnstoredResponseIsMarked(t *testing.T) {
	s := serve(t, guarded, charged)
	s.store.Always = map[idemtest.Step]idemtest.Failure{idemtest.StepComplete: idemtest.LoseRequest}
	if a := s.expect(codes.OK, "", 1, s.call(1, defaultMetadata...)); len(a.header.Get("idempotency-stored")) != 1 {
		t.Errorf("got %+v", a)
	}
	s.store.Recover() // otherwise Shutdown waits
}

func TestInvalidOptionsPanic(t *testing.T) {
	guard, err := idempotency.New(idempotency.Config{Store: &idemtest.Memory{}})
	if err != nil {
		t.Fatal(err)
	}
	refused := func(g *idempotency.Guard, o grpcidem.Options) (field string) {
		defer func() {
			if configErr, ok := recover().(*idempotency.ConfigurationError); ok {
				field = configErr.Field
			}
		}()
		grpcidem.UnaryServerInterceptor(g, o)
		return ""
	}
	if field := refused(nil, guarded); field != "guard" {
		t.Errorf("no guard: %q", field)
	}
	if field := refused(guard, grpcidem.Options{AllMethods: true, Scope: "world"}); field != "Options.Scope" {
		t.Errorf("a scope that is none: %q", field)
	}
	for _, o := range []grpcidem.Options{
		{}, {Methods: []string{"/a/b"}, AllMethods: true}, {Methods: []string{"/a/b", "Charge"}}, {Methods: []string{"a.B/Charge"}},
		{Methods: []string{"/a.B/Charge/"}}, {Methods: []string{""}},
	} {
		if field := refused(guard, o); field != "Options.Methods" {
			t.Errorf("%+v: %q", o, field)
		}
	}
}

type manyErrors []error

func (manyErrors) Error() string { return "several" }

func TestUncomparableErrorReachesClient(t *testing.T) {
	s := serve(t, guarded, func(context.Context, *structpb.Struct) (*wrapperspb.StringValue, error) { return nil, manyErrors{nil} })
	s.expect(codes.Unknown, "several", 1, s.call(1, defaultMetadata...))
	s.expect(codes.Unknown, "several", 2, s.call(1, defaultMetadata...))
}
