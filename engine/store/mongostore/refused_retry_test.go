package mongostore_test

import (
	"errors"
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/engine/store/mongostore"
)

func TestARefusedRetryOfAnAppliedWriteHasAnUnknownOutcome(t *testing.T) {
	t.Parallel() // the driver waits half a second before it rechecks the server
	const unauthorized = 13
	lossy := &lossyDialer{Dialer: newServer(t).Dialer(), marker: []byte(increment.Point)}
	client := connect(t, options.Client().SetDialer(lossy))
	refuseAfterFirst := bson.D{
		{Key: "configureFailPoint", Value: "failCommand"}, {Key: "mode", Value: bson.M{"skip": 1}},
		{Key: "data", Value: bson.M{"failCommands": bson.A{"update"}, "errorCode": unauthorized}},
	}
	if err := client.Database("admin").RunCommand(t.Context(), refuseAfterFirst).Err(); err != nil {
		t.Fatal(err)
	}
	s, upsert := mongostore.New(client.Database("d")), increment
	upsert.Upsert = true

	lossy.losses.Store(1)
	_, err := s.Run(t.Context(), upsert)
	if !store.HasCode(err, unauthorized) || !errors.Is(err, store.ErrUnknownOutcome) {
		t.Errorf("after a lost reply: got %v", err)
	}
	if err := client.Database("d").Collection("c").FindOne(t.Context(), bson.M{"n": 1}).Err(); err != nil {
		t.Errorf("the first try was not applied: %v", err)
	}

	_, err = s.Run(t.Context(), upsert)
	if !store.HasCode(err, unauthorized) || errors.Is(err, store.ErrUnknownOutcome) {
		t.Errorf("a refusal of the only try: got %v", err)
	}
}
