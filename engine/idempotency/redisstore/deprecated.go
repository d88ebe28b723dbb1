package redisstore

import "github.com/fencepost-sim/fencepost/engine/idempotency/redisport"

// Over returns a store for the service on a port.
//
// Deprecated: use [redisport.NewStore].
func Over(port redisport.Port, serviceID string) (*Store, error) {
	return redisport.NewStore(port, serviceID)
}
