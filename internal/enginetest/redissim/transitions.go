package redissim

import (
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/fencepost-sim/fencepost/engine/idempotency/claims"
	"github.com/fencepost-sim/fencepost/internal/protocol/record"
	"github.com/fencepost-sim/fencepost/internal/protocol/redisport"
)

// transitions model the scripts, by name.
var transitions = map[string]func(s *Server, now time.Time, call redisport.Call) (redisport.Reply, error){
	redisport.Claim.Name: onRecord(6, func(now time.Time, r *record.Record, a *arguments) redisport.Reply {
		request := claims.ClaimRequest{
			Token: a.token(0), Lease: a.duration(1), TTL: a.duration(2), Fingerprint: claims.Fingerprint(a.text(3)),
			Pin: a.text(4) == "1", Remember: a.text(5) == "1",
		}
		return claimReply(r.Claim(now, request))
	}),
	redisport.Extend.Name: onRecord(2, func(now time.Time, r *record.Record, a *arguments) redisport.Reply {
		return heldReply(r.Extend(now, a.token(0), a.duration(1)))
	}),
	redisport.Complete.Name: onRecord(5, func(now time.Time, r *record.Record, a *arguments) redisport.Reply {
		result := claims.Result{Kind: claims.ResultKind(a.number(2)), Payload: []byte(a.text(3))}
		return heldReply(r.Complete(now, a.token(0), claims.Fingerprint(a.text(1)), result, a.duration(4)))
	}),
	redisport.Release.Name: onRecord(1, func(_ time.Time, r *record.Record, a *arguments) redisport.Reply {
		return heldReply(r.Release(a.token(0)))
	}),
	redisport.Tombstone.Name: onRecord(1, func(now time.Time, r *record.Record, a *arguments) redisport.Reply {
		switch found := r.Tombstone(now, a.duration(0)); {
		case found.Held:
			return redisport.Reply{"in flight", redisport.Milliseconds(found.LeaseLeft)}
		case found.Ran:
			return redisport.Reply{"ran", "0"}
		}
		return redisport.Reply{"never", "0"}
	}),
	redisport.Sweep.Name: onRecord(0, func(now time.Time, r *record.Record, _ *arguments) redisport.Reply {
		if r.Sweep(now) {
			return redisport.Reply{"released"}
		}
		return redisport.Reply{"kept"}
	}),
	redisport.Lease.Name: leaseStep,
}

// claimWords are the script's reply strings for each claim state.
var claimWords = [...]string{
	claims.Claimed: "claimed", claims.Takeover: "takeover", claims.InFlight: "in flight", claims.Replay: "replay",
	claims.Mismatch: "mismatch", claims.Pinned: "pinned", claims.Tombstoned: "tombstoned",
}

func claimReply(result claims.ClaimResult) redisport.Reply {
	kind := ""
	if result.State == claims.Replay {
		kind = strconv.Itoa(int(result.Result.Kind))
	}
	return redisport.Reply{
		claimWords[result.State], strconv.FormatUint(result.Fence, 10), redisport.Milliseconds(result.LeaseLeft),
		string(result.Fingerprint), kind, string(result.Result.Payload),
	}
}

func heldReply(is bool) redisport.Reply {
	if is {
		return redisport.Reply{"held"}
	}
	return redisport.Reply{"lost"}
}

// onRecord lifts a transition on a record to the keyspace. Nothing is written when nothing changed,
// so that the undo log holds writes only.
func onRecord(
	arity int, transition func(now time.Time, r *record.Record, a *arguments) redisport.Reply,
) func(*Server, time.Time, redisport.Call) (redisport.Reply, error) {
	return func(s *Server, now time.Time, call redisport.Call) (redisport.Reply, error) {
		v := s.get(call.Key, now)
		switch {
		case v.foreign && call.Script.Name == redisport.Sweep.Name: // the script looks at the type first
			return redisport.Reply{"kept"}, nil
		case v.foreign:
			return nil, fmt.Errorf("WRONGTYPE Operation against a key holding the wrong kind of value: %s", call.Key)
		}
		if v.version != "" {
			return redisport.Reply{"version", v.version}, nil
		}
		a := &arguments{list: call.Args}
		if len(call.Args) != arity {
			return nil, fmt.Errorf("got %d arguments, want %d", len(call.Args), arity)
		}
		r := v.record
		reply := transition(now, &r, a)
		if a.err != nil {
			return nil, a.err
		}
		switch {
		case sameRecord(r, v.record):
		case r.State == record.Absent:
			s.drop(call.Key)
		default:
			s.put(call.Key, value{record: r})
		}
		return reply, nil
	}
}

func sameRecord(a, b record.Record) bool {
	payloads := slices.Equal(a.Result.Payload, b.Result.Payload)
	a.Result.Payload, b.Result.Payload = nil, nil
	return payloads && a.State == b.State && a.Token == b.Token && a.Fence == b.Fence &&
		a.LeaseUntil == b.LeaseUntil && a.Lease == b.Lease && a.Fingerprint == b.Fingerprint &&
		a.Result.Kind == b.Result.Kind && a.Pin == b.Pin && a.Ran == b.Ran && a.Expires == b.Expires
}

func leaseStep(s *Server, now time.Time, call redisport.Call) (redisport.Reply, error) {
	v := s.get(call.Key, now)
	if v.foreign || v.record.State != record.Absent {
		return nil, fmt.Errorf("WRONGTYPE Operation against a key holding the wrong kind of value: %s", call.Key)
	}
	a := &arguments{list: call.Args}
	l, token, ttl := v.lease, a.token(1), a.duration(2)
	var cursor *string
	if text := a.text(4); a.text(3) == "1" {
		cursor = &text
	}
	owned, left := false, time.Duration(0)
	switch verb := redisport.LeaseVerb(a.text(0)); verb {
	case redisport.Acquire:
		owned, left = l.Acquire(now, token, ttl)
	case redisport.Renew:
		owned = l.Renew(now, token, ttl, cursor)
	case redisport.GiveUp:
		owned = l.Release(now, token, cursor)
	default:
		return nil, fmt.Errorf("the verb %q is none of a lease's", verb)
	}
	if a.err != nil {
		return nil, a.err
	}
	if owned || l != v.lease {
		s.put(call.Key, value{lease: l})
	}
	return redisport.Reply{heldReply(owned)[0], redisport.Milliseconds(left), strconv.FormatUint(l.Fence, 10), l.Cursor}, nil
}

// arguments parses a script's arguments and records a parse error in err.
type arguments struct {
	list []string
	err  error
}

func (a *arguments) text(i int) string {
	if i >= len(a.list) {
		a.err = fmt.Errorf("argument %d is missing", i)
		return ""
	}
	return a.list[i]
}

func (a *arguments) number(i int) int64 {
	n, err := strconv.ParseInt(a.text(i), 10, 64)
	if err != nil && a.err == nil {
		a.err = fmt.Errorf("argument %d: %w", i, err)
	}
	return n
}

func (a *arguments) duration(i int) time.Duration {
	return time.Duration(a.number(i)) * time.Millisecond
}

func (a *arguments) token(i int) (token claims.Token) {
	if n, err := hex.Decode(token[:], []byte(a.text(i))); (err != nil || n != len(token)) && a.err == nil {
		a.err = fmt.Errorf("argument %d: %q is no token", i, a.text(i))
	}
	return token
}

// rebuild rehashes all keys with this incarnation's seed. It inserts them in sorted order, to stay
// independent of map iteration order.
func (s *Server) rebuild() {
	s.table = newTable(s.options.Seed + s.incarnation*0x9E3779B97F4A7C15)
	for _, key := range slices.Sorted(maps.Keys(s.values)) {
		s.table.add(key)
	}
}
