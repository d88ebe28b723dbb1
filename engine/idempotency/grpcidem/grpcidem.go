// Package grpcidem guards unary gRPC methods by a key in the call's metadata.
//
// Chain it behind authentication, which leaves tenant and actor in the context (see
// idempotency.TenantFrom):
//
//	grpc.NewServer(grpc.ChainUnaryInterceptor(authenticate, grpcidem.UnaryServerInterceptor(guard, grpcidem.Options{
//		Methods: []string{"/payments.v1.Payments/Charge"},
//	})))
//
// A success, and an error that the guard's Classifier calls the application's, are stored and
// replayed with the header metadata idempotency-replayed: true. Any other error frees the key.
// The handler's header and trailer metadata are replayed too, except for set-cookie.
//
// Errors of the guard are gRPC statuses whose message is the text of the error of package
// idempotency: INVALID_ARGUMENT for a malformed key or a missing identity, ABORTED with RetryInfo
// while the first call runs, FAILED_PRECONDITION if the key was used for another request or its
// outcome is not known, UNAVAILABLE if the store does not answer. A handler that stops because its
// claim is lost is answered with ABORTED, whatever it says of the cancelled context: the client has
// cancelled nothing, and may try again.
//
// What belongs to clients: a request is told from another by its type and the bytes of its
// deterministic form, and a field that this server does not know, or a google.protobuf.Any, is
// bytes already. A client that packs such a thing anew for each try, with a map in it, or whose
// tries reach servers of which some know a field and others do not, can be told FAILED_PRECONDITION
// although it has asked for the same. It should keep the packed bytes.
//
// What belongs to servers: answers are stored whole, so their size is bounded only by what the
// server may send (4 MiB if clients keep gRPC's default). They are replayed from their type's name,
// which must be in protobuf's global registry, as generated code puts it: a dynamic message, or one
// of the API before APIv2, is sent once and not replayed.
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
	"github.com/fencepost-sim/fencepost/engine/idempotency/internal/pace"
	"github.com/fencepost-sim/fencepost/engine/idempotency/once"
)

// The metadata of calls and answers.
const (
	KeyMetadata          = "idempotency-key"
	AlternateKeyMetadata = "x-nodii-idempotency-key"
	ReplayedMetadata     = "idempotency-replayed" // "true" on replays
	StoredMetadata       = "idempotency-stored"   // "false" on answers that should have been stored
)

// Options configures an interceptor.
type Options struct {
	// Methods are the full names of the guarded methods, "/package.Service/Method". Others pass
	// through, and so do streaming ones: see Check.
	Methods []string
	// AllMethods guards every method instead.
	AllMethods bool
	// Tenant and Actor say on whose behalf a call comes, if it is not in its context. Default:
	// idempotency.TenantFrom and idempotency.ActorFrom. An error, or an empty text, is answered
	// with INVALID_ARGUMENT; what the error says goes to the guard's OnError.
	Tenant func(context.Context) (string, error)
	Actor  func(context.Context) (string, error)
	// Scope says who shares replays. Default ActorScope.
	Scope idempotency.BucketScope
	// CancelWithClient ends the handler's context when the client gives up or its deadline has
	// passed. The key is free then, and the repetition runs the handler again, although its payment
	// may have been made. By default the handler goes on, until its claim ends, and the repetition
	// gets its answer.
	CancelWithClient bool
	// RequireKey rejects a call of a guarded method that has no key, with INVALID_ARGUMENT. By
	// default the handler runs unguarded.
	RequireKey bool
}

// fullName is what a call names its method by. Another spelling would guard nothing.
var fullName = regexp.MustCompile(`^/[^/\s]+/[^/\s]+$`)

// UnaryServerInterceptor returns the interceptor. It panics if the options are wrong: they are
// written in code.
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
	case slices.ContainsFunc(options.Methods, func(name string) bool { return !fullName.MatchString(name) }):
		panic(&idempotency.ConfigurationError{Field: "Options.Methods", Value: options.Methods, Allowed: "full names, /package.Service/Method"})
	case options.AllMethods == (len(options.Methods) > 0):
		panic(&idempotency.ConfigurationError{Field: "Options.Methods", Value: options.Methods, Allowed: "full method names, or none and AllMethods"})
	}
	return (&interceptor{guard: g, options: options}).intercept
}

type interceptor struct {
	guard   *idempotency.Guard
	options Options
	paces   sync.Map // of each method, a *pace.Pace
}

func (i *interceptor) intercept(ctx context.Context, request any, info *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (any, error) {
	incoming, _ := metadata.FromIncomingContext(ctx)
	ours, theirs := incoming.Get(KeyMetadata), incoming.Get(AlternateKeyMetadata)
	guarded := i.options.AllMethods || slices.Contains(i.options.Methods, info.FullMethod)
	switch hasKey := len(ours)+len(theirs) > 0; {
	case guarded && !hasKey && i.options.RequireKey:
		return nil, statusOf(idempotency.ErrKeyRequired)
	case !guarded || !hasKey:
		return handler(ctx, request)
	}
	op, err := i.op(ctx, request, info.FullMethod, ours, theirs)
	if err != nil {
		return nil, statusOf(err)
	}
	op.Detached = !i.options.CancelWithClient
	stream := newRecorder(ctx, info.FullMethod)
	// if it ran, the error is the handler's, and goes to the client as it is
	ran, lost := false, false
	answer, outcome, err := once.Do(ctx, i.guard, op, messages{stream}, func(ctx context.Context) (any, error) {
		ran = true
		began := time.Now()
		answer, err := handler(stream.install(ctx), request)
		i.pace(info.FullMethod).Took(time.Since(began))
		lost = stoppedBy(ctx, err)
		return answer, err
	})
	switch {
	case outcome.Replayed:
		if rejection, ok := errors.AsType[*once.ReplayedRejection](err); ok {
			stream.replay(rejection.Details)
		}
		// fails only when headers were sent
		_ = grpc.SetHeader(ctx, metadata.Pairs(ReplayedMetadata, "true"))
	case outcome.StoreError != nil || outcome.Unguarded:
		_ = grpc.SetHeader(ctx, metadata.Pairs(StoredMetadata, "false"))
	}
	switch {
	case lost:
		err = status.Error(codes.Aborted, idempotency.ErrLostClaim.Error())
	case err != nil && !ran:
		err = statusOf(i.pace(info.FullMethod).Shorten(err))
	}
	return answer, err
}

func (i *interceptor) pace(method string) *pace.Pace {
	known, _ := i.paces.LoadOrStore(method, &pace.Pace{})
	return known.(*pace.Pace)
}

// stoppedBy tells whether the handler returned because its claim is lost.
func stoppedBy(ctx context.Context, err error) bool {
	stopped := errors.Is(err, context.Canceled) || errors.Is(err, idempotency.ErrLostClaim) || status.Code(err) == codes.Canceled
	return stopped && errors.Is(context.Cause(ctx), idempotency.ErrLostClaim)
}

// Check tells whether the guarded methods are there, and unary, when the services are registered
// (grpc.Server is one that has services): a method that is misspelt, or that streams, would be
// guarded by nobody. The error is an *idempotency.ConfigurationError.
func Check(services interface {
	GetServiceInfo() map[string]grpc.ServiceInfo
}, options Options) error {
	unary := map[string]bool{} // looked up only
	for service, info := range services.GetServiceInfo() {
		for _, method := range info.Methods {
			unary["/"+service+"/"+method.Name] = !method.IsClientStream && !method.IsServerStream
		}
	}
	for _, name := range options.Methods {
		if !unary[name] {
			return &idempotency.ConfigurationError{Field: "Options.Methods", Value: name, Allowed: "unary methods of the registered services"}
		}
	}
	return nil
}

// op checks in the order key, tenant, actor.
func (i *interceptor) op(ctx context.Context, request any, method string, ours, theirs []string) (op idempotency.Op, err error) {
	key, err := clientKey(ours, theirs)
	if err != nil {
		return op, err
	}
	tenant, err := i.options.Tenant(ctx)
	if err != nil || tenant == "" {
		return op, i.guard.Unidentified(idempotency.ErrTenantRequired, err)
	}
	actor := ""
	if i.options.Scope == idempotency.ActorScope {
		if actor, err = i.options.Actor(ctx); err != nil || actor == "" {
			return op, i.guard.Unidentified(idempotency.ErrActorRequired, err)
		}
	}
	op.Key = idempotency.RequestDigest([]byte("grpc"), []byte(i.options.Scope), []byte(tenant), []byte(actor), []byte(method), []byte(key))
	op.Fingerprint, err = fingerprint(request)
	return op, err
}

// clientKey reads the key from the two names. Both may be there if they say the same.
func clientKey(ours, theirs []string) (key string, err error) {
	for _, values := range [][]string{ours, theirs} {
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

// fingerprint is that of a message: its type and its deterministic bytes. Another release of the
// message's definition, or of the library, may write other bytes, which is why the label names
// neither.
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

// messages stores answers with their type, so that a replay needs no knowledge of the method.
type messages struct{ *recorder }

func (m messages) Encode(answer any) ([]byte, error) {
	message, ok := answer.(proto.Message)
	if !ok {
		return nil, fmt.Errorf("grpcidem: the response is a %T, not a protobuf message", answer)
	}
	packed, err := anypb.New(message)
	if err != nil {
		return nil, err
	}
	stored, err := proto.Marshal(packed)
	return append(stored, m.Annex()...), err
}

func (m messages) Decode(stored []byte) (any, error) {
	packed := &anypb.Any{}
	if err := proto.Unmarshal(stored, packed); err != nil {
		return nil, err
	}
	m.replay(stored)
	return packed.UnmarshalNew()
}

// statuses are the errors that a client sees. The first that fits is the answer.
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
		answer := status.New(known.code, known.err.Error())
		var inFlight *idempotency.InFlightError
		if errors.As(err, &inFlight) {
			detailed, detailErr := answer.WithDetails(&errdetails.RetryInfo{RetryDelay: durationpb.New(inFlight.RetryAfter)})
			if detailErr == nil {
				answer = detailed
			}
		}
		return answer.Err()
	}
	return err // a replayed rejection carries its own status
}
