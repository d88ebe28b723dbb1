package redisport

import (
	"context"
	"fmt"
	"regexp"
	"strconv"
	"time"

	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/claims"
)

// Store keeps claims in Redis, under the key prefix "idem:SERVICE:".
type Store struct {
	port     Port
	prefix   string
	sweepKey string
}

var (
	_ claims.Store   = (*Store)(nil)
	_ claims.Checker = (*Store)(nil)
)

// validServiceID excludes glob characters and colons, so that one service's scan pattern never
// matches another's keys.
var validServiceID = regexp.MustCompile(`^[A-Za-z0-9._-]{1,100}$`)

// NewStore returns a store for the service that uses port. With a go-redis client, use package
// redisstore.
func NewStore(port Port, serviceID string) (*Store, error) {
	if port == nil {
		return nil, &idempotency.ConfigurationError{Field: "port", Value: nil, Allowed: "a port, for example from package goredis"}
	}
	if !validServiceID.MatchString(serviceID) {
		return nil, &idempotency.ConfigurationError{
			Field: "serviceID", Value: serviceID, Allowed: "1 to 100 letters, digits, '.', '_' and '-'",
		}
	}
	return &Store{port: port, prefix: "idem:" + serviceID + ":", sweepKey: "idem:" + serviceID}, nil
}

// Address is the same for the stores of one service.
func (s *Store) Address() string { return "redis " + s.prefix }

// Check implements claims.Checker.
func (s *Store) Check(ctx context.Context) error { return s.port.Check(ctx) }

// run executes a script on the key's record.
func (s *Store) run(ctx context.Context, script *Script, key claims.Key, parts int, args ...string) (Reply, error) {
	reply, err := Run(ctx, s.port, Call{Script: script, Key: s.prefix + string(key), Args: args}, parts)
	if err != nil {
		return nil, err
	}
	if reply[0] == "version" {
		return nil, &idempotency.VersionError{Key: key, Version: reply[1]}
	}
	return reply, nil
}

// claimStates maps the status words of the Claim script to states.
var claimStates = map[string]claims.State{
	"claimed": claims.Claimed, "takeover": claims.Takeover, "in flight": claims.InFlight, "replay": claims.Replay,
	"mismatch": claims.Mismatch, "pinned": claims.Pinned, "tombstoned": claims.Tombstoned,
}

// Claim implements claims.Store.
func (s *Store) Claim(ctx context.Context, key claims.Key, r claims.ClaimRequest) (result claims.ClaimResult, err error) {
	reply, err := s.run(ctx, Claim, key, 6, r.Token.String(), Milliseconds(r.Lease), Milliseconds(r.TTL),
		string(r.Fingerprint), flag(r.Pin), flag(r.Remember))
	if err != nil {
		return result, err
	}
	result.State = claimStates[reply[0]]
	result.Fingerprint = claims.Fingerprint(reply[3])
	result.Fence, err = strconv.ParseUint(reply[1], 10, 64)
	if err != nil {
		return result, fmt.Errorf("redis: the claim's fence: %w", err)
	}
	result.LeaseLeft, err = Span(reply[2])
	if err != nil {
		return result, err
	}
	if result.State == claims.Replay {
		result.Result, err = parseResult(reply[4], reply[5])
	}
	return result, err
}

func flag(set bool) string {
	if set {
		return "1"
	}
	return "0"
}

func parseResult(kind, payload string) (claims.Result, error) {
	number, err := strconv.Atoi(kind)
	if err != nil {
		return claims.Result{}, fmt.Errorf("redis: the kind of a stored result: %w", err)
	}
	return claims.Result{Kind: claims.ResultKind(number), Payload: []byte(payload)}, nil
}

// ownerStep runs a script that requires owning the claim.
func (s *Store) ownerStep(ctx context.Context, script *Script, claim claims.Claim, args ...string) error {
	reply, err := s.run(ctx, script, claim.Key, 1, append([]string{claim.Token.String()}, args...)...)
	if err == nil && reply[0] != "held" {
		err = idempotency.ErrLostClaim
	}
	return err
}

// Extend implements claims.Store.
func (s *Store) Extend(ctx context.Context, claim claims.Claim, lease time.Duration) error {
	return s.ownerStep(ctx, Extend, claim, Milliseconds(lease))
}

// Complete implements claims.Store.
func (s *Store) Complete(
	ctx context.Context, claim claims.Claim, fingerprint claims.Fingerprint, result claims.Result, ttl time.Duration,
) error {
	return s.ownerStep(ctx, Complete, claim,
		string(fingerprint), strconv.Itoa(int(result.Kind)), string(result.Payload), Milliseconds(ttl))
}

// Release implements claims.Store.
func (s *Store) Release(ctx context.Context, claim claims.Claim) error {
	return s.ownerStep(ctx, Release, claim)
}

// Tombstone implements claims.Store.
func (s *Store) Tombstone(ctx context.Context, key claims.Key, ttl time.Duration) (result claims.TombstoneResult, err error) {
	reply, err := s.run(ctx, Tombstone, key, 2, Milliseconds(ttl))
	if err != nil {
		return result, err
	}
	left, err := Span(reply[1])
	return claims.TombstoneResult{Held: reply[0] == "in flight", LeaseLeft: left, Ran: reply[0] == "ran"}, err
}
