package mongosim

import (
	"fmt"
	"slices"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/agg"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

// Version is the MongoDB release that a server models. Empty is the newest. Only the differences
// that programs commonly meet are modelled, and each version check in the code cites its source.
//
//   - before 8.0 there is no bulkWrite command, and updateOne takes no sort;
//   - before 7.0 it is an error to create a collection that exists, or to drop one that does not;
//   - before 6.0 change events have no wallTime and no images, and streams cannot show expanded
//     events;
//   - before 5.0 updates refuse field names that begin with a dollar sign, indexes serve $expr with
//     $eq only, commands have no let, and the default write concern is w: 1.
//
// Expression operators and stages are refused by versions that do not have them yet.
type Version string

// The modelled versions.
const (
	V44 Version = "4.4"
	V50 Version = "5.0"
	V60 Version = "6.0"
	V70 Version = "7.0"
	V80 Version = "8.0"
)

// Versions lists the modelled versions, oldest first.
var Versions = []Version{V44, V50, V60, V70, V80}

// releases holds the patch number and wire version that each server reports. Source:
// src/mongo/db/wire_version.h.
var releases = map[Version]struct{ patch, wire int32 }{
	V44: {29, 9}, V50: {31, 13}, V60: {20, 17}, V70: {16, 21}, V80: {4, 25},
}

// ParseVersion parses a version such as "7.0". Empty is the newest.
func ParseVersion(text string) (Version, error) {
	if v := Version(text); text == "" || slices.Contains(Versions, v) {
		return v, nil
	}
	return "", fmt.Errorf("MongoDB %q is not modelled; the versions are %s", text, strings.Trim(fmt.Sprint(Versions), "[]"))
}

// Before reports whether the version is older than another.
func (v Version) Before(other Version) bool {
	return v != "" && slices.Index(Versions, v) < slices.Index(Versions, other)
}

// Numbers returns the major, minor and patch numbers of the release.
func (v Version) Numbers() (numbers [3]int32) {
	if _, err := fmt.Sscanf(string(v), "%d.%d", &numbers[0], &numbers[1]); err != nil {
		panic("mongosim: a version that ParseVersion refuses: " + string(v))
	}
	numbers[2] = releases[v].patch
	return numbers
}

// Version is the release that the server behaves as. It is never empty.
func (s *Server) Version() Version { return s.options.Version }

// isBefore is Version.Before with a fast path for the newest version.
func (s *Server) isBefore(v Version) bool { return s.older && s.options.Version.Before(v) }

// introducedIn maps newer operators to their first modelled version. Source: manual, "Aggregation
// Operators" and "Aggregation Stages", "New in version".
var introducedIn = map[string]Version{
	"$dateAdd": V50, "$dateDiff": V50, "$dateSubtract": V50, "$dateTrunc": V50,
	"$getField": V50, "$setField": V50, "$unsetField": V50,
	"$documents": V60, "$sortArray": V60,
}

// checkRequest rejects a command that uses an operator that the version lacks.
func (v Version) checkRequest(request *Request) error {
	err := v.checkOperators(bson.A{request.Filter, request.Projection, request.Pipeline, request.Let})
	for _, statement := range request.Statements {
		if err == nil {
			err = v.checkOperators(bson.A{statement.Filter, statement.Pipeline})
		}
	}
	return err
}

func (v Version) checkOperators(value any) (err error) {
	switch value := value.(type) {
	case []bson.D:
		for i := 0; i < len(value) && err == nil; i++ {
			err = v.checkOperators(value[i])
		}
	case bson.A:
		for i := 0; i < len(value) && err == nil; i++ {
			err = v.checkOperators(value[i])
		}
	case bson.D:
		for i := 0; i < len(value) && err == nil; i++ {
			if name := value[i].Key; name != "$literal" {
				err = v.checkOperators(value[i].Value)
				if since, ok := introducedIn[name]; ok && v.Before(since) {
					return unrecognized(name)
				}
			}
		}
	}
	return err
}

// checkStream refuses a change stream that the version cannot open. Source: manual,
// "$changeStream", "New in version 6.0".
func (v Version) checkStream(request *StreamRequest) error {
	switch {
	case !v.Before(V60):
	case request.Expanded:
		return mongoerr.New(40415, "BSON field '$changeStream.showExpandedEvents' is an unknown field.")
	case request.FullDocument == "whenAvailable" || request.FullDocument == "required":
		return mongoerr.New(mongoerr.BadValue,
			"Enumeration value '%s' for field '$changeStream.fullDocument' is not a valid value.", request.FullDocument)
	case request.BeforeChange != "" && request.BeforeChange != "off":
		return mongoerr.Unmodelled("fullDocumentBeforeChange before MongoDB 6.0") // undocumented there
	}
	return v.checkOperators(request.Pipeline)
}

func unrecognized(name string) error {
	if _, stage := agg.StepTable[name]; stage {
		return mongoerr.New(40324, "Unrecognized pipeline stage name: '%s'", name)
	}
	return mongoerr.New(mongoerr.InvalidPipelineOperator, "Unrecognized expression '%s'", name)
}
