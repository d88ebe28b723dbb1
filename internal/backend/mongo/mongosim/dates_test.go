package mongosim

import (
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

func date(t testing.TB, text string) bson.DateTime {
	t.Helper()
	at, err := time.Parse(time.RFC3339Nano, text)
	if err != nil {
		t.Fatal(err)
	}
	return bson.NewDateTimeFromTime(at)
}

func evaluateOnServer(t *testing.T, expression any) (any, error) {
	t.Helper()
	s := New(Options{})
	insert(t, s, doc("_id", 1))
	found, err := s.Aggregate(Caller{Now: noon}, "db", Aggregation{
		Collection: "c", Pipeline: stages(doc("$replaceWith", doc("v", expression))),
	})
	if err != nil {
		return nil, err
	}
	return bsonval.Get(found[0], "v"), nil
}

// The cases are the examples on each operator's page in the manual.
func TestDateOperators(t *testing.T) {
	at, early, spring := date(t, "2014-01-01T08:15:39.736Z"), date(t, "2017-01-01T01:29:09.123Z"), date(t, "2020-05-18T14:10:30Z")
	newYork := "America/New_York"
	for _, row := range []struct {
		expression bson.D
		want       any
	}{
		{doc("$year", at), 2014},
		{doc("$month", a{at}), 1},
		{doc("$week", at), 0},
		{doc("$dayOfWeek", at), 4},
		{doc("$dayOfYear", at), 1},
		{doc("$hour", doc("date", at, "timezone", "+0530")), 13},
		{doc("$hour", doc("date", at, "timezone", newYork)), 3},
		{doc("$dayOfMonth", doc("date", at, "timezone", "-09")), 31},
		{doc("$millisecond", at), 736},
		{doc("$isoWeek", date(t, "2016-01-04T00:00:00Z")), 1},
		{doc("$isoWeekYear", date(t, "2015-12-31T00:00:00Z")), int64(2015)},
		{doc("$isoDayOfWeek", date(t, "1998-11-07T00:00:00Z")), 6},
		{doc("$year", nil), nil},
		{doc("$year", "$missing"), nil},
		{doc("$year", bson.Timestamp{T: 1388563200}), 2014},

		{doc("$dateToString", doc("date", at)), "2014-01-01T08:15:39.736Z"},
		{doc("$dateToString", doc("date", at, "format", "%Y-%m-%d")), "2014-01-01"},
		{doc("$dateToString", doc("date", at, "format", "%H:%M:%S:%L%z", "timezone", newYork)), "03:15:39:736-0500"},
		{doc("$dateToString", doc("date", at, "format", "%H:%M:%S:%L%z", "timezone", "+04:30")), "12:45:39:736+0430"},
		{doc("$dateToString", doc("date", at, "format", "%Z", "timezone", newYork)), "-300"},
		{doc("$dateToString", doc("date", at, "format", "%j %U %G-W%V-%u %b %B 100%%")), "001 00 2014-W01-3 Jan January 100%"},
		{doc("$dateToString", doc("date", nil, "onNull", "none")), "none"},

		{
			doc("$dateToParts", doc("date", early)),
			doc("year", 2017, "month", 1, "day", 1, "hour", 1, "minute", 29, "second", 9, "millisecond", 123),
		},
		{doc("$dateToParts", doc("date", early, "timezone", newYork)),
			doc("year", 2016, "month", 12, "day", 31, "hour", 20, "minute", 29, "second", 9, "millisecond", 123)},
		{doc("$dateToParts", doc("date", early, "iso8601", true)),
			doc("isoWeekYear", 2016, "isoWeek", 52, "isoDayOfWeek", 7, "hour", 1, "minute", 29, "second", 9, "millisecond", 123)},

		{doc("$dateFromParts", doc("year", 2017, "month", 2, "day", 8, "hour", 12)), date(t, "2017-02-08T12:00:00Z")},
		{doc("$dateFromParts", doc("isoWeekYear", 2017, "isoWeek", 6, "isoDayOfWeek", 3, "hour", 12)), date(t, "2017-02-08T12:00:00Z")},
		{doc("$dateFromParts", doc("year", 2016, "month", 12, "day", 31, "hour", 23, "minute", 46, "second", 12, "timezone", newYork)),
			date(t, "2017-01-01T04:46:12Z")},
		{doc("$dateFromParts", doc("year", 2017, "month", 14, "day", 1, "hour", 12)), date(t, "2018-02-01T12:00:00Z")},
		{doc("$dateFromParts", doc("year", 2017, "month", 0, "day", 1, "hour", 12)), date(t, "2016-12-01T12:00:00Z")},

		{doc("$dateFromString", doc("dateString", "2017-02-08T12:10:40.787Z")), date(t, "2017-02-08T12:10:40.787Z")},
		{doc("$dateFromString", doc("dateString", "2017-02-08T12:10:40.787", "timezone", newYork)), date(t, "2017-02-08T17:10:40.787Z")},
		{doc("$dateFromString", doc("dateString", "2017-02-08")), date(t, "2017-02-08T00:00:00Z")},
		{doc("$dateFromString", doc("dateString", "06-15-2018", "format", "%m-%d-%Y")), date(t, "2018-06-15T00:00:00Z")},
		{doc("$dateFromString", doc("dateString", "2018-W24-5 +0200", "format", "%G-W%V-%u %z")), date(t, "2018-06-14T22:00:00Z")},
		{doc("$dateFromString", doc("dateString", "3 march 2020", "format", "%d %B %Y")), date(t, "2020-03-03T00:00:00Z")},
		{doc("$dateFromString", doc("dateString", "an old one", "onError", "bad")), "bad"},
		{doc("$dateFromString", doc("dateString", nil, "onNull", "none")), "none"},
		{doc("$toDate", "2018-03-20 11:00:06 +0500"), date(t, "2018-03-20T06:00:06Z")},

		{doc("$dateAdd", doc("startDate", date(t, "2020-10-31T12:10:05Z"), "unit", "month", "amount", 1)), date(t, "2020-11-30T12:10:05Z")},
		{
			doc("$dateAdd", doc(
				"startDate", date(t, "2021-03-27T12:00:00Z"), "unit", "day", "amount", 1, "timezone", "Europe/Paris",
			)),
			date(t, "2021-03-28T11:00:00Z"),
		},
		{
			doc("$dateAdd", doc(
				"startDate", date(t, "2021-03-27T12:00:00Z"), "unit", "hour", "amount", 24, "timezone", "Europe/Paris",
			)),
			date(t, "2021-03-28T12:00:00Z"),
		},
		{
			doc("$dateSubtract", doc("startDate", date(t, "2020-12-31T12:10:05Z"), "unit", "quarter", "amount", 1)),
			date(t, "2020-09-30T12:10:05Z"),
		},
		{doc("$dateSubtract", doc("startDate", at, "unit", "week", "amount", nil)), nil},

		{
			doc("$dateDiff", doc(
				"startDate", date(t, "2020-12-31T23:59:59Z"), "endDate", date(t, "2021-01-01T00:00:00Z"),
				"unit", "year",
			)),
			int64(1),
		},
		{
			doc("$dateDiff", doc(
				"startDate", date(t, "2021-01-31T00:00:00Z"), "endDate", date(t, "2021-02-28T00:00:00Z"),
				"unit", "month",
			)),
			int64(1),
		},
		{
			doc("$dateDiff", doc(
				"startDate", date(t, "2021-01-24T00:00:00Z"), "endDate", date(t, "2021-01-25T00:00:00Z"),
				"unit", "week",
			)),
			int64(0),
		},
		{
			doc("$dateDiff", doc(
				"startDate", date(t, "2021-01-24T00:00:00Z"), "endDate", date(t, "2021-01-25T00:00:00Z"),
				"unit", "week", "startOfWeek", "Mon",
			)),
			int64(1),
		},
		{
			doc("$dateDiff", doc(
				"startDate", date(t, "2020-11-01T04:30:00Z"), "endDate", date(t, "2020-11-01T07:30:00Z"),
				"unit", "hour", "timezone", newYork,
			)),
			int64(3),
		},
		{
			doc("$dateDiff", doc(
				"startDate", date(t, "2021-01-01T00:00:59Z"), "endDate", date(t, "2020-12-31T23:59:00Z"),
				"unit", "minute",
			)),
			int64(-1),
		},
		{doc("$dateDiff", doc("startDate", at, "endDate", at+5, "unit", "millisecond")), int64(5)},

		{
			doc("$dateTrunc", doc(
				"date", spring, "unit", "week", "binSize", 2, "timezone", "America/Los_Angeles",
				"startOfWeek", "Monday",
			)),
			date(t, "2020-05-11T07:00:00Z"),
		},
		{doc("$dateTrunc", doc("date", spring, "unit", "month")), date(t, "2020-05-01T00:00:00Z")},
		{doc("$dateTrunc", doc("date", spring, "unit", "quarter", "timezone", newYork)), date(t, "2020-04-01T04:00:00Z")},
		{doc("$dateTrunc", doc("date", spring, "unit", "minute", "binSize", 15)), date(t, "2020-05-18T14:00:00Z")},
		{doc("$dateTrunc", doc("date", date(t, "1999-12-31T23:00:00Z"), "unit", "year", "binSize", 2)), date(t, "1998-01-01T00:00:00Z")},
	} {
		got, err := evaluateOnServer(t, row.expression)
		if err != nil {
			t.Errorf("%s: %v", bsonval.Format(canonical(t, row.expression)), err)
			continue
		}
		if !bsonval.Identical(canonical(t, got), canonical(t, row.want)) {
			t.Errorf("%s: got %s, want %s", bsonval.Format(canonical(t, row.expression)), bsonval.Format(got),
				bsonval.Format(canonical(t, row.want)))
		}
	}
}

// Source of the codes: src/mongo/db/pipeline/expression.cpp.
func TestInvalidDateExpressionsFailWithServerCodes(t *testing.T) {
	at := date(t, "2014-01-01T08:15:39.736Z")
	for _, row := range []struct {
		expression bson.D
		code       int32
	}{
		{doc("$year", "text"), 16006},
		{doc("$year", a{at, at}), 40536},
		{doc("$year", doc("dte", at)), 40535},
		{doc("$year", doc("timezone", "UTC")), 40539},
		{doc("$year", doc("date", at, "timezone", "Mars/Olympus")), 40485},
		{doc("$year", doc("date", at, "timezone", "Local")), 40485},
		{doc("$year", doc("date", at, "timezone", 1)), 40517},
		{doc("$dateToString", at), 18629},
		{doc("$dateToString", doc("format", "%Y")), 18628},
		{doc("$dateToString", doc("date", at, "format", "%q")), 18536},
		{doc("$dateToString", doc("date", at, "format", "100%")), 18535},
		{doc("$dateToString", doc("date", at, "format", 1)), 18533},
		{doc("$dateToParts", doc("date", at, "iso8601", 1)), 40521},
		{doc("$dateFromParts", doc("month", 1)), 40516},
		{doc("$dateFromParts", doc("year", 2017, "isoWeek", 1)), 40489},
		{doc("$dateFromParts", doc("isoWeekYear", 2017, "month", 1)), 40525},
		{doc("$dateFromParts", doc("year", 0)), 40523},
		{doc("$dateFromParts", doc("year", "x")), 40515},
		{doc("$dateFromParts", doc("year", 2017, "day", 40000)), 31034},
		{doc("$dateFromString", doc("dateString", "an old one")), mongoerr.ConversionFailure},
		{doc("$dateFromString", doc("dateString", "2018-02-30", "format", "%Y-%m-%d")), mongoerr.ConversionFailure},
		{doc("$dateFromString", doc("dateString", "2018-02-03 x", "format", "%Y-%m-%d")), mongoerr.ConversionFailure},
		{doc("$dateFromString", doc("dateString", "2018-02-03T00:00:00Z", "timezone", "Europe/Paris")), mongoerr.ConversionFailure},
		{doc("$dateFromString", doc("dateString", "last of May, 5 o'clock", "onError", 1)), mongoerr.NotImplemented},
		{doc("$dateAdd", doc("startDate", at, "unit", "day")), 5166402},
		{doc("$dateAdd", doc("startDate", at, "unit", "days", "amount", 1)), mongoerr.FailedToParse},
		{doc("$dateAdd", doc("startDate", at, "unit", "day", "amount", 1.5)), 5166405},
		{doc("$dateAdd", doc("startDate", "x", "unit", "day", "amount", 1)), 5166403},
		{doc("$dateSubtract", doc("startDate", at, "unit", "day", "amount", int64(-1<<63))), 5976500},
		{doc("$dateDiff", doc("startDate", at, "endDate", "x", "unit", "day")), 5166307},
		{doc("$dateDiff", doc("startDate", at, "endDate", at, "unit", 1)), 5439013},
		{doc("$dateTrunc", doc("date", "x", "unit", "day")), 5439012},
		{doc("$dateTrunc", doc("date", at, "unit", "day", "binSize", 0)), 5439018},
		{doc("$dateTrunc", doc("date", at, "unit", "week", "startOfWeek", "x")), 5439016},
	} {
		if got, err := evaluateOnServer(t, row.expression); !store.HasCode(err, row.code) {
			t.Errorf("%s: got %v, %v; want code %d", bsonval.Format(canonical(t, row.expression)), got, err, row.code)
		}
	}
}
