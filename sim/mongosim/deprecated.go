package mongosim

import (
	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
)

// DescribeIndex returns an index definition as listIndexes shows it.
//
// Deprecated: run listIndexes.
func DescribeIndex(x store.Index) bson.D { return describeIndex(x) }
