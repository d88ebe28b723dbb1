// Package grpcidem guards unary gRPC methods with an idempotency key in the call's metadata.
//
// Chain the interceptor after authentication, which must put the tenant and the actor in the
// context (see [idempotency.TenantFrom]):
//
//	grpc.NewServer(grpc.ChainUnaryInterceptor(authenticate, grpcidem.UnaryServerInterceptor(guard, grpcidem.Options{
//		Methods: []string{"/payments.v1.Payments/Charge"},
//	})))
//
// A success or an [idempotency.Application] error is stored, and replayed with the header metadata
// idempotency-replayed: true. Any other error releases the key. The handler's header and trailer
// metadata are replayed too, except for set-cookie.
//
// # Errors
//
// The guard's errors are gRPC statuses whose message is that of an error in package idempotency:
//
//   - INVALID_ARGUMENT: the key is malformed, or the tenant or actor is missing.
//   - ABORTED, with RetryInfo: the first call is still running.
//   - FAILED_PRECONDITION: the key was used for another request, or its outcome is unknown.
//   - UNAVAILABLE: the store is unreachable.
//
// A handler that stops because its claim is lost yields ABORTED rather than CANCELLED: the client
// did not cancel, and may retry.
//
// # Limits
//
// Requests are compared by type and deterministic encoding. Unknown fields and google.protobuf.Any
// values are compared as raw bytes. An identical retry can therefore get FAILED_PRECONDITION if the
// client re-encodes such a value and it contains a map, or if only some servers know a field.
// Clients should reuse the encoded bytes.
//
// Responses are stored whole, limited only by the maximum message size (4 MiB with gRPC's client
// default). Replay looks the response type up in protobuf's global registry, where generated code
// registers it. A dynamic or pre-APIv2 message is sent once and not replayed.
package grpcidem

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"sync"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/claims"
	"github.com/fencepost-sim/fencepost/engine/idempotency/internal/latency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/once"
)

// The metadata keys of requests and responses.
const (
	KeyMetadata          = "idempotency-key"
	AlternateKeyMetadata = "x-nodii-idempotency-key"
	ReplayedMetadata     = "idempotency-replayed" // "true" on replays
	StoredMetadata       = "idempotency-stored"   // "false" if a response could not be stored
)

// Options configures an interceptor.
type Options struct {
	// Methods are the full names of the guarded methods, as "/package.Service/Method". Other
	// methods pass through. A name that the generated code of its service does not have as a unary
	// method is invalid. If no generated code has the service, a method whose name is nearly the
	// same is guarded, and reported to the guard's OnError; see also Check.
	Methods []string
	// AllMethods guards every method instead.
	AllMethods bool
	// Tenant and Actor identify the caller. Default: idempotency.TenantFrom and
	// idempotency.ActorFrom. An error or an empty string fails the call with INVALID_ARGUMENT, and
	// the error goes to the guard's OnError.
	Tenant func(context.Context) (string, error)
	Actor  func(context.Context) (string, error)
	// Scope determines which callers share keys. Default ActorScope.
	Scope idempotency.BucketScope
	// CancelWithClient cancels the handler's context when the client cancels or its deadline
	// passes. The key is then released, and a retry runs the handler again, even if it had its
	// effect. By default the handler continues until its claim ends, and the retry gets its
	// response.
	CancelWithClient bool
	// RequireKey rejects a call of a guarded method that has no key, with INVALID_ARGUMENT. By
	// default the handler runs unguarded.
	RequireKey bool
}

// fullMethodName matches gRPC's method names. Any other spelling would guard nothing.
var fullMethodName = regexp.MustCompile(`^/[^/\s]+/[^/\s]+$`)

// UnaryServerInterceptor returns an interceptor that guards the configured methods. It panics with
// an [*idempotency.ConfigurationError] if g is nil or the options are invalid.
func UnaryServerInterceptor(g *idempotency.Guard, options Options) grpc.UnaryServerInterceptor {
	if options.Tenant == nil {
		options.Tenant = idempotency.TenantFrom
	}
	if options.Actor == nil {
		options.Actor = idempotency.ActorFrom
	}
	if options.Scope == "" {
		options.Scope = idempotency.ActorScope
	}
	options.Methods = slices.Clone(options.Methods)
	switch {
	case g == nil:
		panic(&idempotency.ConfigurationError{Field: "guard", Value: nil, Allowed: "a guard from idempotency.New"})
	case options.Scope != idempotency.ActorScope && options.Scope != idempotency.TenantScope:
		panic(&idempotency.ConfigurationError{Field: "Options.Scope", Value: options.Scope, Allowed: "ActorScope or TenantScope"})
	case slices.ContainsFunc(options.Methods, func(name string) bool { return !fullMethodName.MatchString(name) }):
		panic(&idempotency.ConfigurationError{
			Field: "Options.Methods", Value: options.Methods, Allowed: "full names, /package.Service/Method",
		})
	case options.AllMethods == (len(options.Methods) > 0):
		panic(&idempotency.ConfigurationError{
			Field: "Options.Methods", Value: options.Methods, Allowed: "full method names, or none and AllMethods",
		})
	}
	unverified, err := verifyMethods(options.Methods)
	if err != nil {
		panic(err)
	}
	return (&interceptor{guard: g, options: options, unverified: unverified}).intercept
}

type interceptor struct {
	guard     *idempotency.Guard
	options   Options
	latencies sync.Map // method name → *latency.Estimator
	// unverified has the names in options.Methods whose service has no generated code.
	unverified []string
	// misspelt caches isMisspelt, by method name.
	misspelt sync.Map
}

func (i *interceptor) intercept(ctx context.Context, request any, info *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (any, error) {
	incoming, _ := metadata.FromIncomingContext(ctx)
	primary, alternate := incoming.Get(KeyMetadata), incoming.Get(AlternateKeyMetadata)
	guarded := i.options.AllMethods || slices.Contains(i.options.Methods, info.FullMethod) || i.isMisspelt(info.FullMethod)
	switch hasKey := len(primary)+len(alternate) > 0; {
	case guarded && !hasKey && i.options.RequireKey:
		return nil, statusOf(idempotency.ErrKeyRequired)
	case !guarded || !hasKey:
		return handler(ctx, request)
	}
	op, err := i.op(ctx, request, info.FullMethod, primary, alternate)
	if err != nil {
		return nil, statusOf(err)
	}
	op.Detached = !i.options.CancelWithClient
	stream := newRecorder(ctx, info.FullMethod)
	// If the handler ran, err is its own and reaches the client unchanged.
	ran, lost := false, false
	response, outcome, err := once.Do(ctx, i.guard, op, messageCodec{stream}, func(ctx context.Context) (any, error) {
		ran = true
		start := time.Now()
		response, err := handler(stream.install(ctx), request)
		i.latency(info.FullMethod).Observe(time.Since(start))
		lost = stoppedByLostClaim(ctx, err)
		return response, err
	})
	switch {
	case outcome.Replayed:
		if rejection, ok := errors.AsType[*once.ReplayedRejection](err); ok {
			stream.replay(rejection.Details)
		}
		// This fails only if the headers were already sent.
		_ = grpc.SetHeader(ctx, metadata.Pairs(ReplayedMetadata, "true"))
	case outcome.StoreError != nil || outcome.Unguarded:
		_ = grpc.SetHeader(ctx, metadata.Pairs(StoredMetadata, "false"))
	}
	switch {
	case lost:
		err = status.Error(codes.Aborted, idempotency.ErrLostClaim.Error())
	case err != nil && !ran:
		err = statusOf(i.latency(info.FullMethod).CapRetryAfter(err))
	}
	return response, err
}

func (i *interceptor) latency(method string) *latency.Estimator {
	known, _ := i.latencies.LoadOrStore(method, &latency.Estimator{})
	return known.(*latency.Estimator)
}

// stoppedByLostClaim reports whether the handler returned because its claim was lost.
func stoppedByLostClaim(ctx context.Context, err error) bool {
	stopped := errors.Is(err, context.Canceled) || errors.Is(err, idempotency.ErrLostClaim) || status.Code(err) == codes.Canceled
	return stopped && errors.Is(context.Cause(ctx), idempotency.ErrLostClaim)
}

// Check verifies that every name in options.Methods is a registered unary method, also if its
// service has no generated code. Call it with the *grpc.Server after registering the services. The
// error is an [*idempotency.ConfigurationError].
func Check(services interface {
	GetServiceInfo() map[string]grpc.ServiceInfo
}, options Options) error {
	unary := map[string]bool{}
	for service, info := range services.GetServiceInfo() {
		for _, method := range info.Methods {
			unary["/"+service+"/"+method.Name] = !method.IsClientStream && !method.IsServerStream
		}
	}
	for _, name := range options.Methods {
		if !unary[name] {
			return &idempotency.ConfigurationError{
				Field: "Options.Methods", Value: name, Allowed: "unary methods of the registered services",
			}
		}
	}
	return nil
}

// op builds the operation. It validates the key, the tenant and the actor, in that order.
func (i *interceptor) op(ctx context.Context, request any, method string, primary, alternate []string) (op idempotency.Op, err error) {
	key, err := clientKey(primary, alternate)
	if err != nil {
		return op, err
	}
	tenant, err := i.options.Tenant(ctx)
	if err != nil || tenant == "" {
		return op, i.guard.Unidentified(idempotency.ErrTenantRequired, err)
	}
	actor := ""
	if i.options.Scope == idempotency.ActorScope {
		actor, err = i.options.Actor(ctx)
		if err != nil || actor == "" {
			return op, i.guard.Unidentified(idempotency.ErrActorRequired, err)
		}
	}
	op.Key = idempotency.RequestDigest([]byte("grpc"), []byte(i.options.Scope), []byte(tenant), []byte(actor), []byte(method), []byte(key))
	op.Fingerprint, err = fingerprint(request)
	return op, err
}

// clientKey reads the key from either metadata name. If both are set, they must agree.
func clientKey(primary, alternate []string) (key string, err error) {
	for _, values := range [][]string{primary, alternate} {
		if len(values) == 0 {
			continue
		}
		parsed, err := idempotency.ParseKey(values[0])
		if err != nil || len(values) > 1 || (key != "" && key != parsed) {
			return "", idempotency.ErrKeyInvalid
		}
		key = parsed
	}
	return key, nil
}

// fingerprint hashes a message's type and deterministic encoding. The encoding can change with the
// version of the message definition or of the library; the label identifies neither.
func fingerprint(request any) (claims.Fingerprint, error) {
	message, ok := request.(proto.Message)
	if !ok {
		return "", status.Errorf(codes.Internal, "the request is a %T, not a protobuf message", request)
	}
	body, err := proto.MarshalOptions{Deterministic: true}.Marshal(message)
	if err != nil {
		return "", status.Errorf(codes.Internal, "the request cannot be fingerprinted: %v", err)
	}
	h := sha256.New()
	fmt.Fprintf(h, "type.googleapis.com/%s\x00", message.ProtoReflect().Descriptor().FullName())
	h.Write(body)
	return claims.Fingerprint("p1:" + hex.EncodeToString(h.Sum(nil))), nil
}

// messageCodec stores a response with its type, so that a replay needs no knowledge of the method.
type messageCodec struct{ *recorder }

func (m messageCodec) Encode(response any) ([]byte, error) {
	message, ok := response.(proto.Message)
	if !ok {
		return nil, fmt.Errorf("grpcidem: the response is a %T, not a protobuf message", response)
	}
	packed, err := anypb.New(message)
	if err != nil {
		return nil, err
	}
	if _, err := packed.UnmarshalNew(); err != nil {
		return nil, fmt.Errorf("grpcidem: the response cannot be read back: %w", err)
	}
	stored, err := proto.Marshal(packed)
	return append(stored, m.Annex()...), err
}

func (m messageCodec) Decode(stored []byte) (any, error) {
	packed := &anypb.Any{}
	if err := proto.Unmarshal(stored, packed); err != nil {
		return nil, err
	}
	m.replay(stored)
	return packed.UnmarshalNew()
}

// statuses maps guard errors to gRPC codes. The first match wins.
var statuses = []struct {
	err  error
	code codes.Code
}{
	{idempotency.ErrKeyRequired, codes.InvalidArgument},
	{idempotency.ErrKeyInvalid, codes.InvalidArgument},
	{idempotency.ErrTenantRequired, codes.InvalidArgument},
	{idempotency.ErrActorRequired, codes.InvalidArgument},
	{idempotency.ErrInFlight, codes.Aborted},
	{idempotency.ErrBodyMismatch, codes.FailedPrecondition},
	{idempotency.ErrOutcomeUnknown, codes.FailedPrecondition},
	{idempotency.ErrResultNotStored, codes.FailedPrecondition},
	{idempotency.ErrUnavailable, codes.Unavailable},
}

func statusOf(err error) error {
	for _, known := range statuses {
		if !errors.Is(err, known.err) {
			continue
		}
		response := status.New(known.code, known.err.Error())
		if inFlight, ok := errors.AsType[*idempotency.InFlightError](err); ok {
			detailed, detailErr := response.WithDetails(&errdetails.RetryInfo{RetryDelay: durationpb.New(inFlight.RetryAfter)})
			if detailErr == nil {
				response = detailed
			}
		}
		return response.Err()
	}
	return err // a replayed rejection carries its own status
}
