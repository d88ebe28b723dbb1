package mongosim

import (
	"cmp"
	"slices"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

// $changeStreamSplitLargeEvent splits an event that is too large for a reply into fragments.
// Source: manual, "$changeStreamSplitLargeEvent";
// src/mongo/db/pipeline/change_stream_split_event_helpers.cpp.

// maxEventSize is the size of the largest event that is not split.
const maxEventSize = bsonval.MaxDocumentSize + 8*1024

type splitState struct {
	pending []bson.D
	last    bson.D // the token of the last fragment that was sent
	skip    int    // fragments that a resuming client already has
}

func (st *Stream) nextFragment() (bson.D, error) {
	s := st.split
	for len(s.pending) == 0 {
		e, _, event, err := st.advance(true)
		if event == nil || err != nil {
			return nil, err
		}
		if bsonval.Size(event) <= maxEventSize {
			if s.skip > 0 {
				return nil, mongoerr.New(mongoerr.ChangeStreamFatal,
					"Attempted to resume from a split event fragment, but the event in the resumed stream was not "+
						"large enough to be split")
			}
			return event, nil
		}
		if s.pending, err = fragments(event, resumePoint{time: e.Time, index: e.Index, kind: tokenEvent}); err != nil {
			return nil, err
		}
		s.pending, s.skip = s.pending[min(s.skip, len(s.pending)):], 0
	}
	fragment := s.pending[0]
	s.pending, s.last = s.pending[1:], fragment[0].Value.(bson.D)
	return fragment, nil
}

// fragments splits an event, smallest fields first. A field is never split.
func fragments(event bson.D, point resumePoint) ([]bson.D, error) {
	fields := slices.DeleteFunc(slices.Clone(event), func(f bson.E) bool { return f.Key == "_id" })
	size := func(f bson.E) int { return bsonval.Size(bson.D{f}) }
	slices.SortFunc(fields, func(x, y bson.E) int { return cmp.Or(size(x)-size(y), strings.Compare(x.Key, y.Key)) })
	const overhead = 200 // of the token and splitEvent
	var out []bson.D
	used := maxEventSize
	for _, field := range fields {
		n := size(field)
		if n+overhead > maxEventSize {
			return nil, mongoerr.New(7182500,
				"Splitting change event failed: fragment size %d is greater than maximum allowed fragment size %d",
				n+overhead, maxEventSize)
		}
		if used+n > maxEventSize {
			point.fragment++
			out, used = append(out, bson.D{{Key: "_id", Value: point.token()}, {Key: "splitEvent"}}), overhead
		}
		last := len(out) - 1
		out[last], used = append(out[last], field), used+n
	}
	for i := range out {
		out[i][1].Value = bson.D{{Key: "fragment", Value: int32(i + 1)}, {Key: "of", Value: int32(len(out))}}
	}
	return out, nil
}
