package mongodriver_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	bsonv1 "go.mongodb.org/mongo-driver/bson"
	mongov1 "go.mongodb.org/mongo-driver/mongo"
	optionsv1 "go.mongodb.org/mongo-driver/mongo/options"
	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"
	"go.mongodb.org/mongo-driver/v2/mongo/readpref"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/bubble"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/enginetest/mongodriver"
	"github.com/fencepost-sim/fencepost/sim"
)

// One process per driver version is partitioned for 3 s between two writes.
func TestBothDriverVersionsConnectByURI(t *testing.T) {
	plan, err := faults.Parse("fault partition process=v1 point=driver.insert position=before occurrence=2 span=3s\n" +
		"fault partition process=v2 point=driver.insert position=before occurrence=2 span=3s")
	if err != nil {
		t.Fatal(err)
	}
	bubble.Run(func() {
		w, err := sim.New(sim.Config{InBubble: true, Plan: plan})
		if err != nil {
			t.Fatal(err)
		}
		clients := mongodriver.In(w)
		defer clients.Close()
		began := time.Now()
		w.Go("v1", func(ctx context.Context, p *sim.Process) error {
			client, err := mongov1.Connect(ctx, optionsv1.Client().ApplyURI(clients.URI(p)).SetDialer(mongodriver.Dialer{}))
			if err != nil {
				return err
			}
			_, first := client.Database(sim.Database).Collection("v1").InsertOne(ctx, bsonv1.D{{Key: "_id", Value: "a"}})
			_, second := client.Database(sim.Database).Collection("v1").InsertOne(ctx, bsonv1.D{{Key: "_id", Value: "b"}})
			t.Log("v1", time.Since(began))
			return errors.Join(first, second, client.Disconnect(ctx))
		})
		w.Go("v2", func(ctx context.Context, p *sim.Process) error {
			client, err := mongo.Connect(options.Client().ApplyURI(clients.URI(p)).SetDialer(mongodriver.Dialer{}))
			if err != nil {
				return err
			}
			_, first := client.Database(sim.Database).Collection("v2").InsertOne(ctx, bson.D{{Key: "_id", Value: "a"}})
			_, second := client.Database(sim.Database).Collection("v2").InsertOne(ctx, bson.D{{Key: "_id", Value: "b"}})
			t.Log("v2", time.Since(began))
			return errors.Join(first, second, client.Disconnect(ctx))
		})
		j := w.Run()
		if v1, v2 := len(w.Documents("v1")), len(w.Documents("v2")); v1 != 2 || v2 != 2 ||
			len(w.Unstruck()) > 0 || w.Now() < 3*time.Second || w.Now() > time.Minute {
			t.Errorf("%d, %d documents; %v; %v; %v", v1, v2, w.Unstruck(), w.Now(), j.Lines())
		}
	})
}

// On a direct connection the driver sends primaryPreferred for primary reads.
func TestPrimaryReadOverURIIsNotASecondaryRead(t *testing.T) {
	bubble.Run(func() {
		w, err := sim.New(sim.Config{InBubble: true})
		if err != nil {
			t.Fatal(err)
		}
		clients := mongodriver.In(w)
		defer clients.Close()
		w.Go("reader", func(ctx context.Context, p *sim.Process) error {
			client, err := mongo.Connect(options.Client().ApplyURI(clients.URI(p)).SetDialer(mongodriver.Dialer{}))
			if err != nil {
				return err
			}
			for _, preference := range []*readpref.ReadPref{readpref.Primary(), readpref.Nearest()} {
				c := client.Database(sim.Database).Collection("c", options.Collection().SetReadPreference(preference))
				if err := c.FindOne(ctx, bson.D{}).Err(); !errors.Is(err, mongo.ErrNoDocuments) {
					t.Error(err)
				}
			}
			return client.Disconnect(ctx)
		})
		var secondaryOK []bool
		for _, event := range w.Run().Events {
			if command, ok := event.Data.(*journal.Command); ok && command.Point == "driver.find" {
				secondaryOK = append(secondaryOK, strings.Contains(command.Name, " readPreference "))
			}
		}
		if !slices.Equal(secondaryOK, []bool{false, true}) {
			t.Errorf("a secondary may answer: %v", secondaryOK)
		}
	})
}
