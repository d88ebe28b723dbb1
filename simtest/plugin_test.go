package simtest_test

import (
	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simmongo"
)

func init() {
	simtest.Mongo.Database = simmongo.Database
	simtest.Mongo.Insert = simmongo.Insert
	simtest.Mongo.Documents = simmongo.Documents[bson.D]
}
