package expr

import (
	"fmt"
	"strings"
	"time"
	_ "time/tzdata" // for machines without a time zone database

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

// Operators that split and build dates. Sources: manual, "Date Expression Operators"; codes and
// order of checks from src/mongo/db/pipeline/expression.cpp and
// src/mongo/db/query/datetime/date_time_support.cpp.

// dateParts are the operators that extract one part of a date.
var dateParts = map[string]func(t time.Time) any{
	"$year":         func(t time.Time) any { return int32(t.Year()) },
	"$month":        func(t time.Time) any { return int32(t.Month()) },
	"$dayOfMonth":   func(t time.Time) any { return int32(t.Day()) },
	"$hour":         func(t time.Time) any { return int32(t.Hour()) },
	"$minute":       func(t time.Time) any { return int32(t.Minute()) },
	"$second":       func(t time.Time) any { return int32(t.Second()) },
	"$millisecond":  func(t time.Time) any { return int32(t.Nanosecond() / 1e6) },
	"$dayOfYear":    func(t time.Time) any { return int32(t.YearDay()) },
	"$dayOfWeek":    func(t time.Time) any { return int32(t.Weekday()) + 1 },
	"$week":         func(t time.Time) any { return int32(weekOf(t)) },
	"$isoDayOfWeek": func(t time.Time) any { return int32(isoDay(t)) },
	"$isoWeek":      func(t time.Time) any { _, week := t.ISOWeek(); return int32(week) },
	"$isoWeekYear":  func(t time.Time) any { year, _ := t.ISOWeek(); return int64(year) },
}

// weekOf counts weeks that begin on Sunday; days before the first Sunday are in week 0.
func weekOf(t time.Time) int { return (t.YearDay() + 6 - int(t.Weekday())) / 7 }

// isoDay is 1 on Monday and 7 on Sunday.
func isoDay(t time.Time) int { return (int(t.Weekday())+6)%7 + 1 }

// dateOperators are the remaining date operators, with their signatures.
var dateOperators = map[string]struct {
	signature
	evaluate func(p *parameters) (any, error)
}{
	"$dateToString":   {signature{"date:18628 format timezone onNull", 18629, 18534}, dateToString},
	"$dateToParts":    {signature{"date:40522 timezone iso8601", 40524, 40520}, dateToParts},
	"$dateFromString": {signature{"dateString:40542 format timezone onNull onError", 40540, 40541}, dateFromString},
	"$dateFromParts": {signature{"year month day isoWeekYear isoWeek isoDayOfWeek hour minute second millisecond timezone", 40519, 40518},
		dateFromParts},
	"$dateAdd": {signature{"startDate:5166402 unit:5166402 amount:5166402 timezone", 5166400, 5166401},
		func(p *parameters) (any, error) { return dateAdd(p, "$dateAdd", 1) }},
	"$dateSubtract": {signature{"startDate:5166402 unit:5166402 amount:5166402 timezone", 5166400, 5166401},
		func(p *parameters) (any, error) { return dateAdd(p, "$dateSubtract", -1) }},
	"$dateDiff": {signature{"startDate:5166303 endDate:5166304 unit:5166305 timezone startOfWeek", 5166301, 5166302}, dateDiff},
	"$dateTrunc": {signature{"date:5439009 unit:5439010 binSize timezone startOfWeek", 5439007, 5439008},
		dateTrunc},
}

func parseDateOperator(name string, value any) (Expression, error) {
	operator := dateOperators[name]
	if d, ok := value.(bson.D); ok {
		if err := checkZone(d); err != nil {
			return Expression{}, err
		}
		if name == "$dateFromParts" {
			if err := checkFromParts(d); err != nil {
				return Expression{}, err
			}
		}
	}
	return operator.parse(name, value, operator.evaluate)
}

// parseDatePart compiles an operator of dateParts. Its argument is a date, or a document with a
// date and a time zone.
func parseDatePart(name string, value any) (Expression, error) {
	if a, ok := value.(bson.A); ok {
		if len(a) != 1 {
			return Expression{}, mongoerr.New(40536,
				"%s accepts exactly one argument if given an array, but was given %d", name, len(a))
		}
		value = a[0]
	}
	d, named := value.(bson.D)
	if !named || len(d) > 0 && strings.HasPrefix(d[0].Key, "$") {
		d = bson.D{{Key: "date", Value: value}}
	}
	if err := checkZone(d); err != nil {
		return Expression{}, err
	}
	part := dateParts[name]
	return signature{"date:40539 timezone", 40535, 40535}.parse(name, d, func(p *parameters) (any, error) {
		v, err := p.value("date", nil)
		if err != nil || bsonval.IsNullish(v) {
			return nil, err
		}
		date, err := dateOf(v)
		if err != nil {
			return nil, err
		}
		zone, err := p.zone()
		if zone == nil || err != nil {
			return nil, err
		}
		return part(date.Time().In(zone)), nil
	})
}

// checkZone rejects an unknown constant time zone, even if there are no documents.
func checkZone(arguments bson.D) error {
	name, constant := bsonval.Get(arguments, "timezone").(string)
	if !constant || strings.HasPrefix(name, "$") {
		return nil
	}
	_, err := zoneNamed(name)
	return err
}

// zone returns the timezone argument, or nil if it is null.
func (p *parameters) zone() (*time.Location, error) {
	v, err := p.value("timezone", "UTC")
	if err != nil || bsonval.IsNullish(v) {
		return nil, err
	}
	name, ok := v.(string)
	if !ok {
		return nil, mongoerr.New(40517, "timezone must evaluate to a string, found %s", bsonval.TypeName(v))
	}
	if known := p.scope.Env.zone; known != nil && known.String() == name {
		return known, nil
	}
	zone, err := zoneNamed(name)
	p.scope.Env.zone = zone
	return zone, err
}

// zoneNamed accepts Olson names and offsets such as +01, -0330 and +05:45.
func zoneNamed(name string) (*time.Location, error) {
	for _, layout := range []string{"-07", "-0700", "-07:00"} {
		if t, err := time.Parse(layout, name); err == nil {
			if _, offset := t.Zone(); offset != 0 {
				return time.FixedZone(name, offset), nil
			}
			return time.UTC, nil
		}
	}
	if zone, err := time.LoadLocation(name); err == nil && name != "" && name != "Local" {
		return zone, nil
	}
	return nil, mongoerr.New(40485, "unrecognized time zone identifier: %q", name)
}

// dateOf converts a date, a timestamp or an ObjectID to a date.
func dateOf(v any) (bson.DateTime, error) {
	switch v := v.(type) {
	case bson.DateTime:
		return v, nil
	case bson.Timestamp:
		return bson.DateTime(int64(v.T) * 1000), nil
	case bson.ObjectID:
		return bson.NewDateTimeFromTime(v.Timestamp()), nil
	}
	return 0, mongoerr.New(16006, "can't convert from BSON type %s to Date", bsonval.TypeName(v))
}

func dateToString(p *parameters) (any, error) {
	given, err := p.value("format", "")
	if err != nil {
		return nil, err
	}
	layout, ok := given.(string)
	if !ok && !bsonval.IsNullish(given) {
		return nil, mongoerr.New(18533, "$dateToString requires that 'format' be a string, found: %s with value %s",
			bsonval.TypeName(given), bsonval.Format(given))
	}
	if err := checkDateFormat(layout, "dGHjLmMSuUVwYzZbB%"); err != nil {
		return nil, err
	}
	zone, err := p.zone()
	if err != nil {
		return nil, err
	}
	v, err := p.value("date", nil)
	if err != nil {
		return nil, err
	}
	if bsonval.IsNullish(v) {
		return p.value("onNull", nil)
	}
	date, err := dateOf(v)
	if zone == nil || bsonval.IsNullish(given) || err != nil {
		return nil, err
	}
	if !p.has("format") {
		layout = "%Y-%m-%dT%H:%M:%S.%L"
		if zone == time.UTC {
			layout += "Z"
		}
	}
	return formatDate(layout, date.Time().In(zone))
}

func checkDateFormat(layout, known string) error {
	for i := 0; i < len(layout); i++ {
		if layout[i] != '%' {
			continue
		}
		if i++; i == len(layout) {
			return mongoerr.New(18535, "Unmatched '%%' at end of format string")
		}
		if !strings.Contains(known, layout[i:i+1]) {
			return mongoerr.New(18536, "Invalid format character '%%%c' in format string", layout[i])
		}
	}
	return nil
}

func formatDate(layout string, t time.Time) (string, error) {
	isoYear, isoWeek := t.ISOWeek()
	if t.Year() < 0 || t.Year() > 9999 {
		return "", mongoerr.New(18537,
			"Could not convert date to string: date component was outside the supported range of 0-9999: %d", t.Year())
	}
	var b strings.Builder
	for i := 0; i < len(layout); i++ {
		if layout[i] != '%' {
			b.WriteByte(layout[i])
			continue
		}
		i++ // the format was checked
		switch layout[i] {
		case 'Y', 'm', 'd', 'H', 'M', 'S', 'b', 'B', 'z', 'j':
			b.WriteString(t.Format(dateLayouts[layout[i]]))
		case 'L':
			fmt.Fprintf(&b, "%03d", t.Nanosecond()/1e6)
		case 'w':
			fmt.Fprint(&b, int(t.Weekday())+1)
		case 'u':
			fmt.Fprint(&b, isoDay(t))
		case 'U':
			fmt.Fprintf(&b, "%02d", weekOf(t))
		case 'V':
			fmt.Fprintf(&b, "%02d", isoWeek)
		case 'G':
			fmt.Fprintf(&b, "%04d", isoYear)
		case 'Z':
			_, offset := t.Zone()
			fmt.Fprintf(&b, "%+d", offset/60)
		case '%':
			b.WriteByte('%')
		}
	}
	return b.String(), nil
}

// dateLayouts are the format specifiers that have a Go layout.
var dateLayouts = map[byte]string{
	'Y': "2006", 'm': "01", 'd': "02", 'H': "15", 'M': "04", 'S': "05", 'b': "Jan", 'B': "January", 'z': "-0700", 'j': "002",
}

func dateToParts(p *parameters) (any, error) {
	iso, err := p.value("iso8601", false)
	if err != nil {
		return nil, err
	}
	if _, ok := iso.(bool); !ok && !bsonval.IsNullish(iso) {
		return nil, mongoerr.New(40521, "iso8601 must evaluate to a bool, found %s", bsonval.TypeName(iso))
	}
	zone, err := p.zone()
	if err != nil {
		return nil, err
	}
	v, err := p.value("date", nil)
	if err != nil || zone == nil || bsonval.IsNullish(v) || bsonval.IsNullish(iso) {
		return nil, err
	}
	date, err := dateOf(v)
	if err != nil {
		return nil, err
	}
	t := date.Time().In(zone)
	parts := bson.D{{Key: "year", Value: int32(t.Year())}, {Key: "month", Value: int32(t.Month())}, {Key: "day", Value: int32(t.Day())}}
	if iso == true {
		year, week := t.ISOWeek()
		parts = bson.D{
			{Key: "isoWeekYear", Value: int32(year)}, {Key: "isoWeek", Value: int32(week)},
			{Key: "isoDayOfWeek", Value: int32(isoDay(t))},
		}
	}
	return append(parts, bson.E{Key: "hour", Value: int32(t.Hour())}, bson.E{Key: "minute", Value: int32(t.Minute())},
		bson.E{Key: "second", Value: int32(t.Second())}, bson.E{Key: "millisecond", Value: int32(t.Nanosecond() / 1e6)}), nil
}

// checkFromParts requires a calendar year or an ISO week year, and rejects mixing their parts.
func checkFromParts(d bson.D) error {
	hasAny := func(names ...string) (given bool) {
		for _, name := range names {
			given = given || bsonval.FieldIndex(d, name) >= 0
		}
		return given
	}
	switch natural := hasAny("year"); {
	case !natural && !hasAny("isoWeekYear"):
		return mongoerr.New(40516, "$dateFromParts requires either 'year' or 'isoWeekYear' to be present")
	case natural && hasAny("isoWeekYear", "isoWeek", "isoDayOfWeek"):
		return mongoerr.New(40489, "$dateFromParts does not allow mixing natural dates with ISO dates")
	case !natural && hasAny("month", "day"):
		return mongoerr.New(40525, "$dateFromParts does not allow mixing ISO dates with natural dates")
	}
	return nil
}

func dateFromParts(p *parameters) (any, error) {
	names := []string{"year", "month", "day", "hour", "minute", "second", "millisecond"}
	if !p.has("year") {
		names = []string{"isoWeekYear", "isoWeek", "isoDayOfWeek", "hour", "minute", "second", "millisecond"}
	}
	parts := make([]int, len(names))
	for i, name := range names {
		fallback := int32(0)
		if i < 3 {
			fallback = 1
		}
		v, err := p.value(name, fallback)
		if err != nil || bsonval.IsNullish(v) {
			return nil, err
		}
		n, ok := bsonval.WholeNumber(v)
		switch {
		case !ok:
			return nil, mongoerr.New(40515, "'%s' must evaluate to an integer, found %s with value %s",
				name, bsonval.TypeName(v), bsonval.Format(v))
		case i == 0 && (n < 1 || n > 9999):
			return nil, mongoerr.New(map[string]int32{"year": 40523, "isoWeekYear": 31095}[name],
				"'%s' must evaluate to an integer in the range 1 to 9999, found %d", name, n)
		case i > 0 && i < 5 && (n < -32768 || n > 32767):
			return nil, mongoerr.New(31034,
				"'%s' must evaluate to a value in the range [-32768, 32767]; value %d is not in range", name, n)
		}
		parts[i] = int(n)
	}
	zone, err := p.zone()
	if zone == nil || err != nil {
		return nil, err
	}
	month, day := parts[1], parts[2]
	if !p.has("year") {
		// The week with January 4th is the first.
		fourth := time.Date(parts[0], 1, 4, 0, 0, 0, 0, time.UTC)
		month, day = 1, 4-isoDay(fourth)+(parts[1]-1)*7+parts[2]
	}
	// Added separately: large seconds and milliseconds would overflow as nanoseconds.
	t := time.Date(parts[0], time.Month(month), day, parts[3], parts[4], 0, 0, zone)
	return bson.NewDateTimeFromTime(t) + bson.DateTime(parts[5])*1000 + bson.DateTime(parts[6]), nil
}
