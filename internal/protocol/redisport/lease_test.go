package redisport_test

import (
	"context"
	"errors"
	"reflect"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine/idempotency/claims"
	"github.com/fencepost-sim/fencepost/internal/protocol/redisport"
)

// server is a port with a fixed reply.
type server struct {
	redisport.Port
	replies []redisport.Reply
	err     error
	calls   []redisport.Call
}

func (s *server) Run(_ context.Context, calls ...redisport.Call) ([]redisport.Reply, error) {
	s.calls = append(s.calls, calls...)
	return s.replies, s.err
}

func TestLeaseStepEncodesScriptArguments(t *testing.T) {
	cursor, token, month := "there", "01000000000000000000000000000000", "2592000000"
	for _, c := range []struct {
		step redisport.LeaseStep
		args []string
	}{
		{redisport.LeaseStep{Verb: redisport.Acquire}, []string{"acquire", token, "10000", "0", "", month}},
		{redisport.LeaseStep{Verb: redisport.Renew, Cursor: &cursor}, []string{"renew", token, "10000", "1", "there", month}},
		{redisport.LeaseStep{Verb: redisport.GiveUp, Cursor: new(string)}, []string{"release", token, "10000", "1", "", month}},
	} {
		c.step.Key, c.step.Token, c.step.TTL = "job", claims.Token{1}, 10*time.Second
		s := &server{replies: []redisport.Reply{{"lost", "1500", "7", "here"}}}
		state, err := c.step.Run(t.Context(), s)
		if want := (redisport.LeaseState{Left: 1500 * time.Millisecond, Fence: 7, Cursor: "here"}); err != nil || state != want {
			t.Errorf("%s: %+v, %v", c.step.Verb, state, err)
		}
		if want := []redisport.Call{{Script: redisport.Lease, Key: "job", Args: c.args}}; !reflect.DeepEqual(s.calls, want) {
			t.Errorf("%s: asked %+v, want %+v", c.step.Verb, s.calls, want)
		}
	}
}

// A malformed reply must be read as neither a held nor a free lease.
func TestMalformedLeaseReplyIsAnError(t *testing.T) {
	errDown, step := errors.New("away"), redisport.LeaseStep{Verb: redisport.Acquire}
	if _, err := step.Run(t.Context(), &server{
		replies: []redisport.Reply{{"held", "1", "7", ""}}, err: errDown,
	}); !errors.Is(err, errDown) {
		t.Errorf("the server is away: %v", err)
	}
	good := redisport.Reply{"held", "1500", "12", "there"}
	want := redisport.LeaseState{Held: true, Left: 1500 * time.Millisecond, Fence: 12, Cursor: "there"}
	if state, err := step.Run(t.Context(), &server{replies: []redisport.Reply{good}}); err != nil || state != want {
		t.Errorf("got %+v, %v; want %+v", state, err, want)
	}
	for _, replies := range [][]redisport.Reply{
		nil, {good, good}, {{}}, {{"held"}}, {{"held", "1", "7", "", ""}}, {{"held", "one", "7", ""}}, {{"held", "1", "-7", ""}},
	} {
		if state, err := step.Run(t.Context(), &server{replies: replies}); err == nil {
			t.Errorf("%q is %+v", replies, state)
		}
	}
	reply, err := redisport.Run(t.Context(), &server{replies: []redisport.Reply{{"version", "2"}}}, redisport.Call{
		Script: redisport.Claim,
	}, 6)
	if err != nil || len(reply) != 2 {
		t.Errorf("a record of another version: %q, %v", reply, err)
	}
}
