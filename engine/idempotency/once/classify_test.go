package once_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	spb "google.golang.org/genproto/googleapis/rpc/status"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/once"
)

func classifier(t *testing.T, options ...once.ClassifierOption) idempotency.Classifier {
	t.Helper()
	c, err := once.NewClassifier(options...)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestDefaultClassOfEachCode(t *testing.T) {
	application := map[codes.Code]bool{3: true, 5: true, 6: true, 9: true, 11: true, 15: true}
	c := classifier(t)
	for code := codes.Code(1); code <= 40; code++ {
		want := idempotency.Transport
		if application[code] {
			want = idempotency.Application
		}
		for _, err := range []error{status.Error(code, "x"), fmt.Errorf("wrapped: %w", status.Error(code, "x"))} {
			if got := c.Classify(err); got != want {
				t.Errorf("%v is %v, want %v", code, got, want)
			}
		}
	}
	if got := c.Classify(nil); got != idempotency.Succeeded {
		t.Errorf("nil is %v", got)
	}
}

// fakeOK is an error whose gRPC status is OK.
type fakeOK struct{}

func (fakeOK) Error() string              { return "fake" }
func (fakeOK) GRPCStatus() *status.Status { return nil }

func TestUncodedErrorsUseDefaultClass(t *testing.T) {
	for _, err := range []error{errors.New("plain"), fakeOK{}} {
		if got := classifier(t).Classify(err); got != idempotency.Transport {
			t.Errorf("%v is %v", err, got)
		}
		if got := classifier(t, once.WithDefaultClass(idempotency.Application)).Classify(err); got != idempotency.Application {
			t.Errorf("with the old default %v is %v", err, got)
		}
	}
}

func TestContextErrorsAreAlwaysTransport(t *testing.T) {
	c := classifier(t, once.WithDefaultClass(idempotency.Application))
	for _, err := range []error{context.Canceled, fmt.Errorf("query: %w", context.DeadlineExceeded)} {
		if got := c.Classify(err); got != idempotency.Transport {
			t.Errorf("%v is %v", err, got)
		}
	}
}

// The classifier treats every error as Application. Storing any of these would prevent the effect
// forever.
func TestInterruptionsAreNeverStored(t *testing.T) {
	deploy := errors.New("the process is being replaced")
	for name, end := range map[string]func(ctx context.Context, cancel context.CancelCauseFunc) error{
		"its claim is lost": func(ctx context.Context, _ context.CancelCauseFunc) error {
			<-ctx.Done()
			return context.Cause(ctx)
		},
		"its caller has stopped it": func(ctx context.Context, cancel context.CancelCauseFunc) error {
			cancel(deploy)
			return fmt.Errorf("charging: %w", context.Cause(ctx))
		},
		"an inner guard has refused": func(context.Context, context.CancelCauseFunc) error {
			return &idempotency.InFlightError{RetryAfter: time.Second}
		},
		"an inner guard has no store": func(context.Context, context.CancelCauseFunc) error { return idempotency.ErrClosed },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				config := idempotency.Config{Classifier: classifier(t, once.WithDefaultClass(idempotency.Application)), MaxHold: time.Minute}
				g, runs := open(t, config), 0
				ctx, cancel := context.WithCancelCause(t.Context())
				_, outcome, err := once.Do(ctx, g, op, once.JSON[int](), func(ctx context.Context) (int, error) {
					return 0, end(ctx, cancel)
				})
				if err == nil || outcome.Class != idempotency.Transport {
					t.Errorf("%+v, %v", outcome, err)
				}
				if _, _, err := do(t, g, counted(&runs)); err != nil || runs != 1 {
					t.Errorf("the retry: %v, %d runs", err, runs)
				}
			})
		})
	}
}

func TestWithCodeOverridesClass(t *testing.T) {
	c := classifier(t, once.WithCode(codes.PermissionDenied, idempotency.Application),
		once.WithCode(codes.NotFound, idempotency.Transport), once.WithCode(77, idempotency.Application))
	for code, want := range map[codes.Code]idempotency.Class{
		codes.PermissionDenied: idempotency.Application, codes.NotFound: idempotency.Transport,
		77: idempotency.Application, 78: idempotency.Transport, codes.DataLoss: idempotency.Application,
	} {
		if got := c.Classify(status.Error(code, "x")); got != want {
			t.Errorf("%v is %v, want %v", code, got, want)
		}
	}
	for _, wrong := range []once.ClassifierOption{
		once.WithCode(codes.OK, idempotency.Transport), once.WithCode(codes.Aborted, idempotency.Succeeded),
		once.WithDefaultClass(0), once.WithDefaultClass(idempotency.Succeeded),
	} {
		if _, err := once.NewClassifier(wrong); !errors.Is(err, idempotency.ErrConfiguration) {
			t.Errorf("got %v", err)
		}
	}
}

func TestOnlyApplicationErrorsAreReplayed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, runs := open(t, idempotency.Config{}), 0
		detailed, err := status.New(codes.NotFound, "no such order").WithDetails(durationpb.New(42))
		if err != nil {
			t.Fatal(err)
		}
		fail := func(err error) func(context.Context) (int, error) {
			return func(context.Context) (int, error) { runs++; return 0, err }
		}
		if _, outcome, err := do(t, g, fail(errors.New("connection reset"))); err == nil || outcome.Stored ||
			outcome.Class != idempotency.Transport {
			t.Errorf("transport: %+v, %v", outcome, err)
		}
		if _, outcome, err := do(t, g, fail(detailed.Err())); !errors.Is(err, detailed.Err()) || !outcome.Stored || runs != 2 {
			t.Errorf("application: %+v, %v, %d runs", outcome, err, runs)
		}
		_, outcome, err := do(t, g, fail(nil))
		var rejected *once.ReplayedRejection
		if !errors.As(err, &rejected) || rejected.Code != codes.NotFound || rejected.Message != "no such order" || runs != 2 {
			t.Fatalf("replay: %+v, %v, %d runs", outcome, err, runs)
		}
		if want := (once.Outcome{Replayed: true, Stored: true, Class: idempotency.Application}); outcome != want {
			t.Errorf("replay: %+v, want %+v", outcome, want)
		}
		if again := status.Convert(err); len(again.Details()) != 1 || again.Code() != codes.NotFound {
			t.Errorf("the replayed status lost its details: %v", again.Proto())
		}
	})
}

func TestInconsistentRejectionDetailsAreIgnored(t *testing.T) {
	other, err := proto.Marshal(status.New(codes.DataLoss, "half done").Proto())
	if err != nil {
		t.Fatal(err)
	}
	for name, details := range map[string][]byte{"none": nil, "unreadable": []byte("?"), "another's": other} {
		shown := status.Convert(&once.ReplayedRejection{Code: codes.NotFound, Message: "no such order", Details: details})
		if shown.Code() != codes.NotFound || shown.Message() != "no such order" {
			t.Errorf("%s: %v", name, shown)
		}
	}
}

func TestInvalidUTF8RejectionKeepsCode(t *testing.T) {
	g, runs := open(t, idempotency.Config{}), 0
	unwritable := &spb.Status{Code: int32(codes.NotFound), Message: "no file \xff!", Details: []*anypb.Any{{TypeUrl: "\xff"}}}
	for range 2 {
		_, outcome, err := do(t, g, func(context.Context) (int, error) {
			runs++
			return 0, status.ErrorProto(unwritable)
		})
		if status.Code(err) != codes.NotFound || !outcome.Stored || runs != 1 {
			t.Errorf("%v, %+v, %d runs", err, outcome, runs)
		}
		var replayed *once.ReplayedRejection
		if outcome.Replayed && (!errors.As(err, &replayed) || replayed.Message != "no file \uFFFD!") {
			t.Errorf("replayed: %v", err)
		}
	}
}
