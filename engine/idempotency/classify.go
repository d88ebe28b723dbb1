package idempotency

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// defaultClasses maps gRPC codes to classes. A code is Application only if the gRPC library never
// generates it (gRPC's guide to status codes lists these) and it does not signal a concurrency
// conflict, as ABORTED does.
var defaultClasses = []struct {
	code   codes.Code
	class  Class
	reason string
}{
	{codes.OK, Succeeded, ""},
	{codes.Canceled, Transport, "the caller went away"},
	{codes.Unknown, Transport, "nothing is known"},
	{codes.InvalidArgument, Application, "the request is wrong whatever the state"},
	{codes.DeadlineExceeded, Transport, "the work may not be done"},
	{codes.NotFound, Application, "who asks again after the state changed uses a new key"},
	{codes.AlreadyExists, Application, "a fact about the request"},
	{codes.PermissionDenied, Transport, "a grant may come"},
	{codes.ResourceExhausted, Transport, "a quota refills"},
	{codes.FailedPrecondition, Application, "who asks again after the state changed uses a new key"},
	{codes.Aborted, Transport, "a retry at a higher level may succeed"},
	{codes.OutOfRange, Application, "a fact about the request"},
	{codes.Unimplemented, Transport, "a rolling deploy may bring it"},
	{codes.Internal, Transport, "a defect"},
	{codes.Unavailable, Transport, "the service was not reached"},
	{codes.DataLoss, Application, "no retry brings it back"},
	{codes.Unauthenticated, Transport, "credentials can be renewed"},
}

type classifier struct {
	uncoded Class
	table   [17]Class
	extra   map[codes.Code]Class // overrides for codes beyond the table
}

// ClassifierOption overrides a default of [NewClassifier].
type ClassifierOption func(*classifier) error

// NewClassifier returns a Classifier that classifies errors by their gRPC status code.
//
// By default InvalidArgument, NotFound, AlreadyExists, FailedPrecondition, OutOfRange and DataLoss
// are [Application]. Every other code, and any error without a code, is [Transport].
func NewClassifier(options ...ClassifierOption) (Classifier, error) {
	c := &classifier{uncoded: Transport}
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
func WithDefaultClass(class Class) ClassifierOption {
	return func(c *classifier) error {
		if err := checkClass("WithDefaultClass", class); err != nil {
			return err
		}
		c.uncoded = class
		return nil
	}
}

// WithCode sets the class of one gRPC code.
func WithCode(code codes.Code, class Class) ClassifierOption {
	return func(c *classifier) error {
		if code == codes.OK {
			return &ConfigurationError{Field: "WithCode", Value: code.String(), Allowed: "any code but OK, which is no error"}
		}
		if err := checkClass(fmt.Sprintf("WithCode(%v)", code), class); err != nil {
			return err
		}
		if int(code) < len(c.table) {
			c.table[code] = class
			return nil
		}
		if c.extra == nil {
			c.extra = map[codes.Code]Class{}
		}
		c.extra[code] = class
		return nil
	}
}

func checkClass(field string, class Class) error {
	if slices.Contains([]Class{Application, Transport}, class) {
		return nil
	}
	return &ConfigurationError{Field: field, Value: class, Allowed: "Application or Transport"}
}

// Classify implements Classifier. Context cancellation and deadlines are always Transport.
func (c *classifier) Classify(err error) Class {
	if err == nil {
		return Succeeded
	}
	if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		return Transport
	}
	var coded interface{ GRPCStatus() *status.Status }
	if !errors.As(err, &coded) {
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
	return Transport
}

// defaultClassifier has no options, so creating it cannot fail.
var defaultClassifier, _ = NewClassifier()

// neverStored are errors that mean the work was not done. Replaying one would prevent the effect
// forever.
var neverStored = []error{errHandlerFailed, ErrLostClaim, ErrInFlight, ErrUnavailable}

// classify uses the guard's Classifier, or the default. ctx is the guarded function's context; its
// cancellation cause is never stored.
func classify(ctx context.Context, g *Guard, err error) Class {
	is := func(reason error) bool { return errors.Is(err, reason) }
	if cause := context.Cause(ctx); slices.ContainsFunc(neverStored, is) || (cause != nil && is(cause)) {
		return Transport
	}
	if custom := g.Config().Classifier; custom != nil {
		return custom.Classify(err)
	}
	return defaultClassifier.Classify(err)
}
