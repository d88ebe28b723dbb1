package grpcidem_test

import (
	"context"
	"fmt"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/grpcidem"
	"github.com/fencepost-sim/fencepost/engine/idempotency/idemtest"
)

func ExampleUnaryServerInterceptor() {
	ctx := context.Background()
	// In production: guard, err := redisstore.Init(ctx, client, "payments", idempotency.Config{})
	guard, err := idempotency.Init(ctx, idempotency.Config{Store: &idemtest.Memory{}})
	if err != nil {
		panic(err)
	}
	defer func() { _ = guard.Shutdown(ctx) }()

	const charge = "/payments.v1.Payments/Charge"
	guarded := grpcidem.UnaryServerInterceptor(guard, grpcidem.Options{Methods: []string{charge}})
	// authenticate puts the tenant and the actor in the context.
	server := grpc.NewServer(grpc.ChainUnaryInterceptor(authenticate, guarded))
	defer server.Stop()

	// Call the interceptor as the server would, without a network.
	call := func(amount int64) {
		ctx := context.WithValue(context.WithValue(ctx, idempotency.TenantID, "acme"), idempotency.ActorID, "ada")
		ctx = metadata.NewIncomingContext(ctx, metadata.Pairs(grpcidem.KeyMetadata, "4711"))
		response, err := guarded(ctx, wrapperspb.Int64(amount), &grpc.UnaryServerInfo{FullMethod: charge},
			func(context.Context, any) (any, error) {
				fmt.Println("the card is charged")
				return wrapperspb.String("R-1"), nil
			})
		if err != nil {
			fmt.Println(status.Code(err))
			return
		}
		fmt.Println(response.(*wrapperspb.StringValue).Value)
	}
	call(10)
	call(10)
	call(99)
	// Output:
	// the card is charged
	// R-1
	// R-1
	// FailedPrecondition
}
