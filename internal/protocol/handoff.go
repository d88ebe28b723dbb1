package protocol

import (
	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// StepOfWrite resolves OrderHandoff to whichever of its two steps wrote the document.
func StepOfWrite(point string, written bson.D) string {
	switch {
	case point != string(OrderHandoff):
		return point
	case document.Text(written, "status") == "pending":
		return string(OrderClaim)
	}
	return string(AttemptSucceed)
}
