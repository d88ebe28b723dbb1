package mongosim

import (
	"encoding/hex"
	"fmt"
	"strconv"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

// A resume token encodes an oplog position. Like a server's, it is a document with one hexadecimal
// string that starts with 82 and the time. The rest is the model's own format, since tokens are
// opaque to applications.

type tokenKind string

const (
	tokenEvent         tokenKind = "46" // after an event
	tokenInvalidate    tokenKind = "49" // after the event that ended the stream
	tokenHighWaterMark tokenKind = "4D" // after all entries up to that time
)

// resumePoint is a decoded resume token.
type resumePoint struct {
	time  bson.Timestamp
	index uint32
	kind  tokenKind
	// fragment of a split event, from 1; 0 is the whole event
	fragment uint16
}

func (p resumePoint) token() bson.D {
	data := fmt.Sprintf("82%08X%08X%s%08X", p.time.T, p.time.I, string(p.kind), p.index)
	if p.fragment > 0 {
		data += fmt.Sprintf("%04X", p.fragment)
	}
	return bson.D{{Key: "_data", Value: data}}
}

func parseToken(d bson.D) (resumePoint, error) {
	bad := func() (resumePoint, error) {
		return resumePoint{}, mongoerr.New(mongoerr.InvalidResumeToken, "Invalid resume token: %s", bsonval.Format(d))
	}
	d, err := bsonval.NormalizeDocument(d)
	if err != nil {
		return bad()
	}
	data, ok := bsonval.Get(d, "_data").(string)
	if _, err := hex.DecodeString(data); err != nil {
		return resumePoint{}, mongoerr.New(mongoerr.FailedToParse, "resume token is not a valid hex string")
	}
	if !ok || len(data) != 28 && len(data) != 32 || data[:2] != "82" {
		return bad()
	}
	seconds, errT := strconv.ParseUint(data[2:10], 16, 32)
	increment, errI := strconv.ParseUint(data[10:18], 16, 32)
	index, errX := strconv.ParseUint(data[20:28], 16, 32)
	fragment, errF := strconv.ParseUint("0"+data[28:], 16, 16)
	if errT != nil || errI != nil || errX != nil || errF != nil {
		return bad()
	}
	p := resumePoint{bson.Timestamp{T: uint32(seconds), I: uint32(increment)}, uint32(index), tokenKind(data[18:20]), uint16(fragment)}
	switch p.kind {
	case tokenEvent, tokenInvalidate, tokenHighWaterMark:
		return p, nil
	}
	return bad()
}
