package redisport

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/fencepost-sim/fencepost/engine/idempotency/claims"
	"github.com/fencepost-sim/fencepost/internal/protocol/record"
)

// LeaseVerb is an operation on a lease.
type LeaseVerb string

// The lease operations.
const (
	Acquire LeaseVerb = "acquire"
	Renew   LeaseVerb = "renew"
	GiveUp  LeaseVerb = "release"
)

// LeaseStep is one request on an exclusive lease.
type LeaseStep struct {
	Verb   LeaseVerb
	Key    string
	Token  claims.Token
	TTL    time.Duration
	Cursor *string // stored with the lease if not nil; ignored by Acquire
}

// LeaseState is the result of a LeaseStep.
type LeaseState struct {
	Held   bool
	Left   time.Duration // remaining time of another holder's lease
	Fence  uint64
	Cursor string
}

// Call encodes the step as a script call.
func (s LeaseStep) Call() Call {
	save, cursor := "0", ""
	if s.Cursor != nil {
		save, cursor = "1", *s.Cursor
	}
	return Call{Lease, s.Key, []string{
		string(s.Verb), s.Token.String(), Milliseconds(s.TTL), save, cursor, Milliseconds(record.KeepLease),
	}}
}

// Run executes the step.
func (s LeaseStep) Run(ctx context.Context, port Port) (state LeaseState, err error) {
	reply, err := Run(ctx, port, s.Call(), 4)
	if err != nil {
		return state, err
	}
	state.Held, state.Cursor = reply[0] == "held", reply[3]
	state.Left, err = Span(reply[1])
	if err != nil {
		return state, err
	}
	state.Fence, err = strconv.ParseUint(reply[2], 10, 64)
	if err != nil {
		return state, fmt.Errorf("redis: the lease's fence: %w", err)
	}
	return state, nil
}

// Run executes one call, and checks that the reply has the given number of parts or reports an
// unknown record version.
func Run(ctx context.Context, port Port, call Call, parts int) (Reply, error) {
	replies, err := port.Run(ctx, call)
	if err != nil {
		return nil, fmt.Errorf("redis: %s: %w", call.Script.Name, err)
	}
	if len(replies) != 1 || len(replies[0]) == 0 || (replies[0][0] != "version" && len(replies[0]) != parts) {
		return nil, fmt.Errorf("redis: %s answered %q; want %d parts", call.Script.Name, replies, parts)
	}
	return replies[0], nil
}

// Milliseconds formats a duration as a script argument.
func Milliseconds(d time.Duration) string { return strconv.FormatInt(d.Milliseconds(), 10) }

// Span parses a duration in milliseconds from a script's reply.
func Span(text string) (time.Duration, error) {
	ms, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		err = fmt.Errorf("redis: parsing a duration: %w", err)
	}
	return time.Duration(ms) * time.Millisecond, err
}
