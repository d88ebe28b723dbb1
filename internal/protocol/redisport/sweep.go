package redisport

import (
	"context"
	"fmt"

	"github.com/fencepost-sim/fencepost/engine/idempotency/claims"
)

// Sweep implements claims.Store. It runs one SCAN, and then one round trip for the service's keys
// in it. COUNT covers the whole database, so a page may have none.
func (s *Store) Sweep(ctx context.Context, cursor claims.Cursor, limit int) (page claims.SweepPage, err error) {
	found, err := s.port.Scan(ctx, Scan{Cursor: string(cursor), Prefix: s.prefix, Count: limit})
	if err != nil {
		return page, fmt.Errorf("redis: scan: %w", err)
	}
	page = claims.SweepPage{Next: claims.Cursor(found.Next), Scanned: limit, Matched: len(found.Keys)}
	if len(found.Keys) == 0 {
		return page, nil
	}
	calls := make([]Call, len(found.Keys))
	for i, key := range found.Keys {
		calls[i] = Call{Script: Sweep, Key: key}
	}
	replies, err := s.port.Run(ctx, calls...)
	if err != nil {
		return page, fmt.Errorf("redis: sweep: %w", err)
	}
	for _, reply := range replies {
		if len(reply) == 1 && reply[0] == "released" {
			page.Released++
		}
	}
	return page, nil
}

// SweepTurn implements claims.Store.
func (s *Store) SweepTurn(ctx context.Context, r claims.SweepRequest) (claims.SweepTurn, error) {
	step := LeaseStep{Verb: Acquire, Key: s.sweepKey, Token: r.Token, TTL: r.Lease}
	cursor := string(r.Cursor)
	switch {
	case r.Finish:
		step.Verb, step.Cursor = GiveUp, &cursor
	case r.Save:
		step.Verb, step.Cursor = Renew, &cursor
	}
	state, err := step.Run(ctx, s.port)
	return claims.SweepTurn{Held: state.Held, Cursor: claims.Cursor(state.Cursor)}, err
}
