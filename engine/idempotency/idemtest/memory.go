// Package idemtest helps to test code that uses guards. It has an in-memory store ([Memory]), a
// store that injects failures ([Failing]), and the test suite that every store must pass
// ([Contract]).
//
//	guard, err := idempotency.New(idempotency.Config{Store: &idemtest.Memory{}}) // no Redis needed
package idemtest

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/claims"
	"github.com/fencepost-sim/fencepost/internal/protocol/record"
)

// Memory is an in-memory [claims.Store]. The zero value is ready to use.
type Memory struct {
	// Now is the store's clock; nil means time.Now.
	Now func() time.Time

	mu      sync.Mutex
	records map[claims.Key]record.Record
	sweeper record.Lease
}

var _ claims.Store = (*Memory)(nil)

// step applies a transition to the key's unexpired record, and stores the result.
func (m *Memory) step(ctx context.Context, key claims.Key, transition func(now time.Time, r *record.Record)) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	now := m.now()
	r := m.records[key].Live(now)
	transition(now, &r)
	if r.State == record.Absent {
		delete(m.records, key)
		return nil
	}
	if m.records == nil {
		m.records = map[claims.Key]record.Record{}
	}
	m.records[key] = r
	return nil
}

func (m *Memory) now() time.Time {
	if m.Now != nil {
		return m.Now()
	}
	return time.Now()
}

// Claim implements claims.Store.
func (m *Memory) Claim(ctx context.Context, key claims.Key, request claims.ClaimRequest) (result claims.ClaimResult, err error) {
	err = m.step(ctx, key, func(now time.Time, r *record.Record) {
		result = r.Claim(now, request)
		result.Result.Payload = slices.Clone(result.Result.Payload)
	})
	return result, err
}

// ownerStep applies a transition that requires owning the claim.
func (m *Memory) ownerStep(ctx context.Context, claim claims.Claim, transition func(now time.Time, r *record.Record) bool) error {
	held := false
	err := m.step(ctx, claim.Key, func(now time.Time, r *record.Record) { held = transition(now, r) })
	if err == nil && !held {
		err = idempotency.ErrLostClaim
	}
	return err
}

// Extend implements claims.Store.
func (m *Memory) Extend(ctx context.Context, claim claims.Claim, lease time.Duration) error {
	return m.ownerStep(ctx, claim, func(now time.Time, r *record.Record) bool { return r.Extend(now, claim.Token, lease) })
}

// Complete implements claims.Store.
func (m *Memory) Complete(
	ctx context.Context, claim claims.Claim, fingerprint claims.Fingerprint, result claims.Result, ttl time.Duration,
) error {
	result.Payload = slices.Clone(result.Payload)
	return m.ownerStep(ctx, claim, func(now time.Time, r *record.Record) bool {
		return r.Complete(now, claim.Token, fingerprint, result, ttl)
	})
}

// Release implements claims.Store.
func (m *Memory) Release(ctx context.Context, claim claims.Claim) error {
	return m.ownerStep(ctx, claim, func(_ time.Time, r *record.Record) bool { return r.Release(claim.Token) })
}

// Tombstone implements claims.Store.
func (m *Memory) Tombstone(ctx context.Context, key claims.Key, ttl time.Duration) (result claims.TombstoneResult, err error) {
	err = m.step(ctx, key, func(now time.Time, r *record.Record) { result = r.Tombstone(now, ttl) })
	return result, err
}

// Sweep implements claims.Store. The cursor is the last key scanned.
func (m *Memory) Sweep(ctx context.Context, cursor claims.Cursor, limit int) (page claims.SweepPage, err error) {
	for _, key := range m.keysAfter(cursor, limit) {
		err = m.step(ctx, key, func(now time.Time, r *record.Record) {
			if r.Sweep(now) {
				page.Released++
			}
		})
		if err != nil {
			return page, err
		}
		page.Scanned++
		page.Next = claims.Cursor(key)
	}
	if page.Scanned < limit {
		page.Next = ""
	}
	page.Matched = page.Scanned
	return page, nil
}

func (m *Memory) keysAfter(cursor claims.Cursor, limit int) []claims.Key {
	m.mu.Lock()
	defer m.mu.Unlock()
	var keys []claims.Key
	for key := range m.records {
		if strings.Compare(string(key), string(cursor)) > 0 {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys[:min(limit, len(keys))]
}

// SweepTurn implements claims.Store.
func (m *Memory) SweepTurn(ctx context.Context, request claims.SweepRequest) (claims.SweepTurn, error) {
	if ctx.Err() != nil {
		return claims.SweepTurn{}, context.Cause(ctx)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.sweeper.SweepTurn(m.now(), request), nil
}

// Len returns the number of records, including expired ones.
func (m *Memory) Len() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.records)
}

// Flush deletes all records, to simulate data loss.
func (m *Memory) Flush() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.records, m.sweeper = nil, record.Lease{}
}
