package mongosim

import (
	"encoding/binary"
	"math"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/matcher"
)

// ExpireTTL runs one pass of the TTL monitor at the given server time. It deletes every document
// with an expired date in a TTL index, and returns how many. Only dates expire; in an array, the
// earliest counts. Source: manual, "TTL Indexes".
func (s *Server) ExpireTTL(now time.Time) int { return s.ExpireSome(now, math.MaxInt) }

// ExpireSome is like ExpireTTL, but deletes at most limit documents.
func (s *Server) ExpireSome(now time.Time, limit int) int {
	s.now = now
	deleted := 0
	if s.role != primary {
		return 0 // a secondary only replicates the primary's deletes
	}
	for _, d := range s.catalog.databases {
		for _, c := range d.collections {
			for _, x := range c.indexes {
				for _, r := range x.expired(bson.NewDateTimeFromTime(now), limit-deleted) {
					if s.remove(c, r, true) == nil {
						deleted++
					}
				}
			}
		}
	}
	return deleted
}

// NextExpiry returns the earliest time at which a pass would delete something. ok is false if there
// is none.
func (s *Server) NextExpiry() (next time.Time, ok bool) {
	var earliest bson.DateTime
	for _, d := range s.catalog.databases {
		for _, c := range d.collections {
			for _, x := range c.indexes {
				if date, dated := x.nextExpiry(); dated && (!ok || date < earliest) {
					earliest, ok = date, true
				}
			}
		}
	}
	return earliest.Time(), ok
}

// expired returns up to limit distinct records that have expired by now.
func (x *index) expired(now bson.DateTime, limit int) []*record {
	if x.ExpireAfterSeconds == nil {
		return nil
	}
	latest := now - bson.DateTime(*x.ExpireAfterSeconds)*1000
	in := matcher.RangeOf(matcher.OpLte, latest, string([]byte{byte(bsonval.ClassDate)}), "").Interval("", x.fields[0].Descending)
	var records []*record
	seen := map[*record]bool{}
	for p := x.entries.seek(in.Start); ; p = x.entries.next(p) {
		e, ok := x.entries.at(p)
		if !ok || e.key >= in.End || len(records) >= limit {
			return records
		}
		if x.multikey {
			if seen[e.record] {
				continue
			}
			seen[e.record] = true
		}
		records = append(records, e.record)
	}
}

func (x *index) nextExpiry() (bson.DateTime, bool) {
	if x.ExpireAfterSeconds == nil {
		return 0, false
	}
	var e entry
	var ok bool
	if x.fields[0].Descending {
		e, ok = x.entries.at(x.entries.previous(x.entries.seek(
			matcher.OrientKey(string([]byte{byte(bsonval.ClassDate)}), true) + bsonval.MaxSuffix,
		)))
	} else {
		e, ok = x.entries.at(x.entries.seek(string([]byte{byte(bsonval.ClassDate)})))
	}
	if !ok {
		return 0, false
	}
	key := matcher.OrientKey(e.key, x.fields[0].Descending)
	if bsonval.Class(key[0]) != bsonval.ClassDate {
		return 0, false
	}
	date := bson.DateTime(binary.BigEndian.Uint64([]byte(key[1:9])) ^ 1<<63)
	return date + bson.DateTime(*x.ExpireAfterSeconds)*1000, true
}
