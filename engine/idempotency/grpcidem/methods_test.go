package grpcidem_test

import (
	"context"
	"errors"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"

	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/grpcidem"
	"github.com/fencepost-sim/fencepost/internal/testutil/testguard"
)

func TestAMethodThatGeneratedCodeDoesNotHaveIsRefused(t *testing.T) {
	guard := testguard.Open(t, idempotency.Config{})
	for name, want := range map[string]error{"Check": nil, "Chekc": idempotency.ErrConfiguration, "Watch": idempotency.ErrConfiguration} {
		func() {
			defer func() {
				if err, _ := recover().(error); !errors.Is(err, want) {
					t.Errorf("%s: got %v, want %v", name, err, want)
				}
			}()
			grpcidem.UnaryServerInterceptor(guard, grpcidem.Options{Methods: []string{"/grpc.health.v1.Health/" + name}})
		}()
	}
}

func TestAMethodWhoseNameIsMisspeltIsGuardedAndReported(t *testing.T) {
	for name, misspelt := range map[string]bool{
		"/shop.v1.Payments/Chrage": true, "/shop.v1.Payments/charge": true, "/Payments/Charge": true, "/shop.v1.Payments/Refund": false,
	} {
		runs, reports := 0, 0
		caller := func(context.Context) (string, error) { return "shop", nil }
		intercept := grpcidem.UnaryServerInterceptor(testguard.Open(t, idempotency.Config{OnError: func(error) { reports++ }}),
			grpcidem.Options{Methods: []string{name}, Tenant: caller, Actor: caller})
		ctx := metadata.NewIncomingContext(t.Context(), metadata.Pairs(grpcidem.KeyMetadata, "1"))
		for range 2 {
			_, err := intercept(ctx, &grpc_health_v1.HealthCheckRequest{}, &grpc.UnaryServerInfo{FullMethod: "/shop.v1.Payments/Charge"},
				func(_ context.Context, request any) (any, error) {
					runs++
					return request, nil
				})
			if err != nil {
				t.Error(err)
			}
		}
		if (runs == 1) != misspelt || (reports == 1) != misspelt {
			t.Errorf("%s: %d runs, %d reports", name, runs, reports)
		}
	}
}
