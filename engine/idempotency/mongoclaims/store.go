// Package mongoclaims keeps a guard's claims in MongoDB, for httpidem, grpcidem, once and
// engineidem.
//
//	guard, err := mongoclaims.Init(ctx, database, "billing", idempotency.Config{})
//
// Writes use w:majority, so claims and results survive a failover. Leases use the server's clock.
// A result above 15 MiB does not fit a document: its retries get idempotency.ErrResultNotStored.
//
// If the collection's collation merges keys, such as abc and ABC, the store hashes the keys that
// would collide.
//
// TTL indexes remove old records. If you drop or change that of a running guard, the guard leaves
// it so, and after its next sweep reports it once to OnError, as an engine.IndexError. The next
// Init creates a dropped index again, and fails on a changed one. Dropping the index does not make
// claims last longer, since expired ones are ignored. Raise TTL or Retention for that.
package mongoclaims

import (
	"cmp"
	"context"
	"regexp"
	"sync/atomic"
	"time"

	"go.mongodb.org/mongo-driver/v2/mongo"

	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/claims"
	"github.com/fencepost-sim/fencepost/engine/idempotency/internal/majority"
	"github.com/fencepost-sim/fencepost/internal/protocol/record"
)

// Options configures a Store. Every field has a default.
type Options struct {
	// Collection holds the claims. Services may share it. Default "idempotency_claims".
	Collection string
	// CallTimeout bounds each operation of the store. Default 5 s.
	CallTimeout time.Duration
}

// Store is a claims.Store on one collection. It is safe for concurrent use.
type Store struct {
	collection *mongo.Collection
	service    string
	timeout    time.Duration
	// mergesKeys says that the collection's collation takes some different keys for equal.
	mergesKeys atomic.Bool
	// lastTTL is the string that described the TTL index at the last check.
	lastTTL atomic.Value
}

var _ claims.Checker = (*Store)(nil)

// A service name has no colon, which separates it from the key in an _id.
var serviceName = regexp.MustCompile(`^[\w.-]{1,100}$`)

const maxPayload = 15 << 20

// New returns a store for the service, without contacting the server.
func New(database *mongo.Database, serviceID string, o Options) (*Store, error) {
	switch {
	case !serviceName.MatchString(serviceID):
		return nil, &idempotency.ConfigurationError{
			Field: "serviceID", Value: serviceID, Allowed: "1 to 100 letters, digits, '.', '_' and '-'",
		}
	case o.CallTimeout != 0 && o.CallTimeout < time.Millisecond:
		return nil, &idempotency.ConfigurationError{
			Field: "Options.CallTimeout", Value: o.CallTimeout, Allowed: "at least 1ms, or 0 for 5s",
		}
	}
	collection, err := majority.Collection(database, cmp.Or(o.Collection, "idempotency_claims"))
	if err != nil {
		return nil, err
	}
	return &Store{collection: collection, service: serviceID, timeout: cmp.Or(o.CallTimeout, 5*time.Second)}, nil
}

// Init returns a started guard on a store with default options. config.Store must be nil.
func Init(ctx context.Context, database *mongo.Database, serviceID string,
	config idempotency.Config) (guard *idempotency.Guard, err error) {
	if config.Store != nil {
		return nil, &idempotency.ConfigurationError{
			Field: "Config.Store", Value: config.Store, Allowed: "nil: Init creates the store",
		}
	}
	config.Store, err = New(database, serviceID, Options{})
	if err != nil {
		return nil, err
	}
	return idempotency.Init(ctx, config)
}

// Address is the same for the stores of one service in one collection.
func (s *Store) Address() string {
	return "mongodb " + s.collection.Database().Name() + "." + s.collection.Name() + " " + s.service
}

// Check creates the TTL index, unless it exists, and reads the collection's collation. The guard
// calls it before its first claim. When the guard repeats it after a sweep, it leaves a dropped or
// changed index as it is, and the guard's OnError gets an *engine.IndexError once.
func (s *Store) Check(ctx context.Context) error {
	ctx, cancel := s.operation(ctx)
	defer cancel()
	if err := s.checkTTL(ctx); err != nil {
		return err
	}
	// Keys can be any text, and a collation that keeps visible ASCII apart still merges these.
	merges, err := majority.MergesKeys(ctx, s.collection, "é", "e\u0301")
	if merges {
		s.mergesKeys.Store(true)
	}
	return err
}

// Claim implements claims.Store.
func (s *Store) Claim(ctx context.Context, key claims.Key,
	request claims.ClaimRequest) (result claims.ClaimResult, err error) {
	err = s.transition(ctx, key, func(now time.Time, r *record.Record) { result = r.Claim(now, request) })
	return result, err
}

// Extend implements claims.Store.
func (s *Store) Extend(ctx context.Context, claim claims.Claim, lease time.Duration) error {
	return s.asOwner(ctx, claim.Key, func(now time.Time, r *record.Record) bool {
		return r.Extend(now, claim.Token, lease)
	})
}

// Complete implements claims.Store.
func (s *Store) Complete(ctx context.Context, claim claims.Claim, fingerprint claims.Fingerprint,
	result claims.Result, ttl time.Duration) error {
	if len(result.Payload) > maxPayload { // an error would let the claim expire and the effect repeat
		result = claims.Result{Kind: claims.NotStored}
	}
	return s.asOwner(ctx, claim.Key, func(now time.Time, r *record.Record) bool {
		return r.Complete(now, claim.Token, fingerprint, result, ttl)
	})
}

// Release implements claims.Store.
func (s *Store) Release(ctx context.Context, claim claims.Claim) error {
	return s.asOwner(ctx, claim.Key, func(_ time.Time, r *record.Record) bool {
		return r.Release(claim.Token)
	})
}

// Tombstone implements claims.Store.
func (s *Store) Tombstone(ctx context.Context, key claims.Key,
	ttl time.Duration) (result claims.TombstoneResult, err error) {
	err = s.transition(ctx, key, func(now time.Time, r *record.Record) { result = r.Tombstone(now, ttl) })
	return result, err
}

func (s *Store) asOwner(ctx context.Context, key claims.Key, step func(time.Time, *record.Record) bool) error {
	var owns bool
	err := s.transition(ctx, key, func(now time.Time, r *record.Record) { owns = step(now, r) })
	if err != nil || owns {
		return err
	}
	return idempotency.ErrLostClaim
}
