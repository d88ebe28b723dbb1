package once

import (
	"fmt"
	"strings"

	spb "google.golang.org/genproto/googleapis/rpc/status"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/claims"
)

// ReplayedRejection is the stored [idempotency.Application] error of an earlier execution. It
// carries that error's gRPC status.
type ReplayedRejection struct {
	Code    codes.Code
	Message string
	Details []byte // the google.rpc.Status in wire format, with its details
}

func (e *ReplayedRejection) Error() string {
	return fmt.Sprintf("replayed rejection: %s: %s", e.Code, e.Message)
}

// GRPCStatus returns the original status, for status.FromError and the Classifier.
func (e *ReplayedRejection) GRPCStatus() *status.Status {
	stored := &spb.Status{}
	withoutAnnex := proto.UnmarshalOptions{DiscardUnknown: true}
	if withoutAnnex.Unmarshal(e.Details, stored) == nil && stored.GetCode() == int32(e.Code) {
		return status.FromProto(stored)
	}
	return status.New(e.Code, e.Message)
}

// encodeRejection converts an application error to a stored result.
func encodeRejection(err error) claims.Result {
	coded, _ := status.FromError(err)
	encoded := coded.Proto() // a copy
	// Protobuf strings must be valid UTF-8.
	encoded.Message = strings.ToValidUTF8(encoded.GetMessage(), "\uFFFD")
	payload, marshalErr := proto.Marshal(encoded)
	if marshalErr != nil { // the details cannot be encoded
		encoded.Details = nil
		payload, _ = proto.Marshal(encoded)
	}
	return claims.Result{Kind: claims.Rejection, Payload: payload}
}

// decodeRejection converts a stored rejection back to an error.
func decodeRejection(r claims.Result) error {
	stored := &spb.Status{}
	if err := proto.Unmarshal(r.Payload, stored); err != nil {
		return fmt.Errorf("%w: the stored rejection is unreadable: %w", idempotency.ErrResultNotStored, err)
	}
	return &ReplayedRejection{Code: codes.Code(stored.GetCode()), Message: stored.GetMessage(), Details: r.Payload}
}
