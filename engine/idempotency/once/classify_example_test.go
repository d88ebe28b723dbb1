package once_test

import (
	"fmt"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/once"
)

// A classifier decides which errors are stored and replayed. This one also stores PermissionDenied.
func ExampleNewClassifier() {
	classifier, err := once.NewClassifier(once.WithCode(codes.PermissionDenied, idempotency.Application))
	if err != nil {
		panic(err)
	}
	// To use it, set idempotency.Config.Classifier.
	for _, code := range []codes.Code{codes.NotFound, codes.PermissionDenied, codes.Unavailable} {
		fmt.Println(code, "is stored:", classifier.Classify(status.Error(code, "")) == idempotency.Application)
	}
	// Output:
	// NotFound is stored: true
	// PermissionDenied is stored: true
	// Unavailable is stored: false
}
