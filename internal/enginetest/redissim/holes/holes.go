// Package holes has mutants of the guards' Redis scripts, which prove that the invariants detect
// known weaknesses. Each one runs a script as if one of its safeguards were missing. It is the
// harness's own; users want [simtest].
package holes

import (
	"time"

	"github.com/fencepost-sim/fencepost/internal/enginetest/redissim"
	"github.com/fencepost-sim/fencepost/internal/protocol/record"
	"github.com/fencepost-sim/fencepost/internal/protocol/redisport"
)

// Hole is a mutant of a script. The zero value changes nothing.
type Hole string

// The holes.
const (
	CompleteByAnyone  Hole = "complete-by-anyone"  // COMPLETE does not check the token
	ReleaseByAnyone   Hole = "release-by-anyone"   // a stale owner releases another's claim
	ExtendByAnyone    Hole = "extend-by-anyone"    // a heartbeat renews another's lease
	SweepIgnoresLease Hole = "sweep-ignores-lease" // a live handler's claim is swept
	SweepIgnoresState Hole = "sweep-ignores-state" // a result is swept
	NoHeartbeat       Hole = "no-heartbeat"        // heartbeats do not extend the lease
	LeaseOfADay       Hole = "lease-of-a-day"      // a crashed owner blocks its key for a day
	LeaseAndAHalf     Hole = "lease-and-a-half"    // the same, for 1.5 leases
	TakeoverAtOnce    Hole = "takeover-at-once"    // a takeover ignores the lease
	ReleaseOnSuccess  Hole = "release-on-success"  // the result is discarded
	StoreNothing      Hole = "store-nothing"       // COMPLETE is acknowledged but not applied
	EvictResults      Hole = "evict-results"       // the server evicts results
	ResultsIgnored    Hole = "results-ignored"     // a completed key can be claimed again
	OneKey            Hole = "one-key"             // all events share one key
	HeartbeatReleases Hole = "heartbeat-releases"  // a running handler's claim is released
	InFlightIsDone    Hole = "in-flight-is-done"   // a claim is mistaken for a result
	FenceResets       Hole = "fence-resets"        // the fence is lost with the record
)

// byAnyone are the scripts that run with the current owner's token instead of the caller's.
var byAnyone = map[Hole]*redisport.Script{
	CompleteByAnyone: redisport.Complete, ReleaseByAnyone: redisport.Release, ExtendByAnyone: redisport.Extend,
}

// Run runs a call on the server with the mutant applied. lease is the lease duration of all claims.
// It may modify the call.
func (h Hole) Run(server *redissim.Server, now time.Time, lease time.Duration, call *redisport.Call) (redisport.Reply, error) {
	found := server.Record(now, call.Key)
	argument := func(i int, value string) {
		call.Args = append([]string(nil), call.Args...)
		call.Args[i] = value
	}
	switch {
	case byAnyone[h] == call.Script && found.State != record.Absent:
		argument(0, found.Token.String())
	case h == SweepIgnoresLease && call.Script == redisport.Sweep && found.State == record.Claimed,
		h == SweepIgnoresState && call.Script == redisport.Sweep && found.State == record.Completed:
		server.Evict(call.Key)
		return redisport.Reply{"released"}, nil
	case h == NoHeartbeat && call.Script == redisport.Extend, h == StoreNothing && call.Script == redisport.Complete:
		return redisport.Reply{"held"}, nil
	case h == LeaseOfADay && call.Script == redisport.Claim:
		argument(1, redisport.Milliseconds(24*time.Hour))
	case h == LeaseAndAHalf && call.Script == redisport.Claim:
		argument(1, redisport.Milliseconds(lease+lease/2))
	case h == TakeoverAtOnce && call.Script == redisport.Claim:
		now = now.Add(2 * lease)
	case h == ReleaseOnSuccess && call.Script == redisport.Complete, h == HeartbeatReleases && call.Script == redisport.Extend:
		*call = redisport.Call{Script: redisport.Release, Key: call.Key, Args: call.Args[:1]}
	case h == ResultsIgnored && call.Script == redisport.Claim && found.State == record.Completed,
		h == EvictResults && call.Script != redisport.Lease && found.State == record.Completed:
		server.Evict(call.Key)
	case h == OneKey && call.Script != redisport.Lease:
		call.Key = "idem:one"
	case h == InFlightIsDone && call.Script == redisport.Claim && found.State == record.Claimed:
		return redisport.Reply{"replay", "0", "0", "", "1", ""}, nil
	}
	replies, err := server.Run(now, *call)
	if err != nil {
		return nil, err
	}
	if h == FenceResets && call.Script == redisport.Claim && found.State == record.Absent {
		replies[0][1] = "1"
	}
	return replies[0], nil
}
