package once

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/fencepost-sim/fencepost/engine/idempotency"
)

// defaultClasses maps gRPC codes to classes. A code is Application only if the gRPC library never
// generates it (gRPC's guide to status codes lists these) and it does not signal a concurrency
// conflict, as ABORTED does.
var defaultClasses = []struct {
	code   codes.Code
	class  idempotency.Class
	reason string
}{
	{codes.OK, idempotency.Succeeded, ""},
	{codes.Canceled, idempotency.Transport, "the caller went away"},
	{codes.Unknown, idempotency.Transport, "nothing is known"},
	{codes.InvalidArgument, idempotency.Application, "the request is wrong whatever the state"},
	{codes.DeadlineExceeded, idempotency.Transport, "the work may not be done"},
	{codes.NotFound, idempotency.Application, "who asks again after the state changed uses a new key"},
	{codes.AlreadyExists, idempotency.Application, "a fact about the request"},
	{codes.PermissionDenied, idempotency.Transport, "a grant may come"},
	{codes.ResourceExhausted, idempotency.Transport, "a quota refills"},
	{codes.FailedPrecondition, idempotency.Application, "who asks again after the state changed uses a new key"},
	{codes.Aborted, idempotency.Transport, "a retry at a higher level may succeed"},
	{codes.OutOfRange, idempotency.Application, "a fact about the request"},
	{codes.Unimplemented, idempotency.Transport, "a rolling deploy may bring it"},
	{codes.Internal, idempotency.Transport, "a defect"},
	{codes.Unavailable, idempotency.Transport, "the service was not reached"},
	{codes.DataLoss, idempotency.Application, "no retry brings it back"},
	{codes.Unauthenticated, idempotency.Transport, "credentials can be renewed"},
}

type classifier struct {
	uncoded idempotency.Class
	table   [17]idempotency.Class
	extra   map[codes.Code]idempotency.Class // overrides for codes beyond the table
}

// ClassifierOption overrides a default of [NewClassifier].
type ClassifierOption func(*classifier) error

// NewClassifier returns a Classifier that classifies errors by their gRPC status code.
//
// By default InvalidArgument, NotFound, AlreadyExists, FailedPrecondition, OutOfRange and DataLoss
// are [idempotency.Application]. Every other code, and any error without a code, is
// [idempotency.Transport].
func NewClassifier(options ...ClassifierOption) (idempotency.Classifier, error) {
	c := &classifier{uncoded: idempotency.Transport}
	for _, entry := range defaultClasses {
		c.table[entry.code] = entry.class
	}
	for _, option := range options {
		if err := option(c); err != nil {
			return nil, err
		}
	}
	return c, nil
}

// WithDefaultClass sets the class of errors that carry no gRPC code.
func WithDefaultClass(class idempotency.Class) ClassifierOption {
	return func(c *classifier) error {
		if err := checkClass("WithDefaultClass", class); err != nil {
			return err
		}
		c.uncoded = class
		return nil
	}
}

// WithCode sets the class of one gRPC code.
func WithCode(code codes.Code, class idempotency.Class) ClassifierOption {
	return func(c *classifier) error {
		if code == codes.OK {
			return &idempotency.ConfigurationError{Field: "WithCode", Value: code.String(), Allowed: "any code but OK, which is no error"}
		}
		if err := checkClass(fmt.Sprintf("WithCode(%v)", code), class); err != nil {
			return err
		}
		if int(code) < len(c.table) {
			c.table[code] = class
			return nil
		}
		if c.extra == nil {
			c.extra = map[codes.Code]idempotency.Class{}
		}
		c.extra[code] = class
		return nil
	}
}

func checkClass(field string, class idempotency.Class) error {
	if slices.Contains([]idempotency.Class{idempotency.Application, idempotency.Transport}, class) {
		return nil
	}
	return &idempotency.ConfigurationError{Field: field, Value: class, Allowed: "Application or Transport"}
}

// Classify implements Classifier. Context cancellation and deadlines are always Transport.
func (c *classifier) Classify(err error) idempotency.Class {
	if err == nil {
		return idempotency.Succeeded
	}
	if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		return idempotency.Transport
	}
	coded, ok := errors.AsType[interface {
		error
		GRPCStatus() *status.Status
	}](err)
	if !ok {
		return c.uncoded
	}
	code := coded.GRPCStatus().Code()
	switch {
	case code == codes.OK: // an error with status OK
		return c.uncoded
	case int(code) < len(c.table):
		return c.table[code]
	case c.extra[code] != 0:
		return c.extra[code]
	}
	return idempotency.Transport
}

// defaultClassifier has no options, so creating it cannot fail.
var defaultClassifier, _ = NewClassifier()

// neverStored are errors that mean the work was not done. Replaying one would prevent the effect
// forever.
var neverStored = []error{idempotency.ErrLostClaim, idempotency.ErrInFlight, idempotency.ErrUnavailable}

// classify uses the guard's Classifier, or the default. ctx is the guarded function's context; its
// cancellation cause is never stored.
func classify(ctx context.Context, g *idempotency.Guard, err error) idempotency.Class {
	is := func(reason error) bool { return errors.Is(err, reason) }
	if cause := context.Cause(ctx); slices.ContainsFunc(neverStored, is) || (cause != nil && is(cause)) {
		return idempotency.Transport
	}
	if custom := g.Config().Classifier; custom != nil {
		return custom.Classify(err)
	}
	return defaultClassifier.Classify(err)
}
