package idempotency

import (
	"fmt"
	"strings"

	spb "google.golang.org/genproto/googleapis/rpc/status"

	"github.com/fencepost-sim/fencepost/engine/idempotency/claims"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
)

// ReplayedRejection is an application error of an earlier execution, replayed. It carries the gRPC
// status that it was classified by.
type ReplayedRejection struct {
	Code    codes.Code
	Message string
	Details []byte // the google.rpc.Status in wire format, with its details
}

func (e *ReplayedRejection) Error() string {
	return fmt.Sprintf("replayed rejection: %s: %s", e.Code, e.Message)
}

// GRPCStatus makes status.FromError and the classifier see the original status.
func (e *ReplayedRejection) GRPCStatus() *status.Status {
	stored := &spb.Status{}
	withoutAnnex := proto.UnmarshalOptions{DiscardUnknown: true}
	if withoutAnnex.Unmarshal(e.Details, stored) == nil && stored.GetCode() == int32(e.Code) {
		return status.FromProto(stored)
	}
	return status.New(e.Code, e.Message)
}

// rejection turns an application error into the result that is stored.
func rejection(err error) claims.Result {
	coded, _ := status.FromError(err)
	written := coded.Proto() // a copy
	// protobuf writes and reads no other
	written.Message = strings.ToValidUTF8(written.GetMessage(), "\uFFFD")
	payload, marshalErr := proto.Marshal(written)
	if marshalErr != nil { // a status whose details cannot be written down
		written.Details = nil
		payload, _ = proto.Marshal(written)
	}
	return claims.Result{Kind: claims.Rejection, Payload: payload}
}

// replayed turns a stored rejection back into an error.
func replayed(r claims.Result) error {
	stored := &spb.Status{}
	if err := proto.Unmarshal(r.Payload, stored); err != nil {
		return fmt.Errorf("%w: the stored rejection is unreadable: %w", ErrResultNotStored, err)
	}
	return &ReplayedRejection{Code: codes.Code(stored.GetCode()), Message: stored.GetMessage(), Details: r.Payload}
}
