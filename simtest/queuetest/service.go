package queuetest

// The names under which the table of an endpoint was released. Package servicetest has its code.

import (
	"testing"

	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
)

type (
	// Service is [servicetest.Endpoint].
	Service = servicetest.Endpoint
	// ServiceClaims is [servicetest.Claims].
	ServiceClaims = servicetest.Claims
)

// The invariants of a service, as package servicetest describes them.
const (
	RequestsAreAccepted = servicetest.RequestsAreAccepted
	EffectsHappen       = servicetest.EffectsHappen
	EffectsHappenOnce   = servicetest.EffectsHappenOnce
	ReplicasRecover     = servicetest.ReplicasRecover
)

// CheckService is [servicetest.CheckEndpoint].
func CheckService(t testing.TB, options simtest.Options, claims ServiceClaims, open func(w *simtest.World) Service) {
	t.Helper()
	servicetest.CheckEndpoint(t, options, claims, open)
}

// ExploreService is [servicetest.ExploreEndpoint].
func ExploreService(options simtest.Options, claims ServiceClaims, open func(w *simtest.World) Service) (*simtest.Report, error) {
	return servicetest.ExploreEndpoint(options, claims, open)
}
