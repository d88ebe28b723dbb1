package expr

import (
	"slices"
	"strings"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

// Arithmetic with dates: $dateAdd, $dateSubtract, $dateDiff and $dateTrunc. Days and longer units
// follow the calendar of the time zone, shorter ones do not. Source:
// src/mongo/db/query/datetime/date_time_support.cpp.

var dateUnits = []string{"millisecond", "second", "minute", "hour", "day", "week", "month", "quarter", "year"}

// milliseconds are the lengths of the fixed-length units.
var milliseconds = map[string]int64{"millisecond": 1, "second": 1000, "minute": 60_000, "hour": 3_600_000}

// unit returns the unit argument, or "" if it is null.
func (p *parameters) unit(operator string) (string, error) {
	v, err := p.value("unit", nil)
	if err != nil || bsonval.IsNullish(v) {
		return "", err
	}
	name, ok := v.(string)
	if !ok {
		return "", mongoerr.New(5439013, "%s requires 'unit' to be a string, but got %s", operator, bsonval.TypeName(v))
	}
	if !slices.Contains(dateUnits, name) {
		return "", mongoerr.New(mongoerr.FailedToParse,
			"%s parameter 'unit' value parsing failed :: caused by :: unknown time unit value: %s", operator, name)
	}
	return name, nil
}

// firstDay returns the startOfWeek argument. ok is false if it is null.
func (p *parameters) firstDay(operator string) (day time.Weekday, ok bool, err error) {
	v, err := p.value("startOfWeek", "sunday")
	if err != nil || bsonval.IsNullish(v) {
		return 0, false, err
	}
	name, ok := v.(string)
	if !ok {
		return 0, false, mongoerr.New(5439015, "%s requires 'startOfWeek' to be a string, but got %s",
			operator, bsonval.TypeName(v))
	}
	for day := time.Sunday; day <= time.Saturday; day++ {
		if full := day.String(); strings.EqualFold(name, full) || strings.EqualFold(name, full[:3]) {
			return day, true, nil
		}
	}
	return 0, false, mongoerr.New(5439016,
		"%s parameter 'startOfWeek' value cannot be recognized as a day of a week: %s", operator, name)
}

// dateAdd implements $dateAdd, or $dateSubtract if sign is -1.
func dateAdd(p *parameters, operator string, sign int64) (any, error) {
	start, err := p.value("startDate", nil)
	if err != nil || bsonval.IsNullish(start) {
		return nil, err
	}
	unit, err := p.unit(operator)
	if unit == "" || err != nil {
		return nil, err
	}
	v, err := p.value("amount", nil)
	if err != nil || bsonval.IsNullish(v) {
		return nil, err
	}
	zone, err := p.zone()
	if zone == nil || err != nil {
		return nil, err
	}
	date, err := dateOf(start)
	if err != nil {
		return nil, mongoerr.New(5166403, "%s requires startDate to be convertible to a date", operator)
	}
	amount, ok := bsonval.WholeNumber(v)
	if !ok {
		return nil, mongoerr.New(5166405, "%s expects integer amount of time units", operator)
	}
	// Reject amounts that would overflow a date.
	if length := max(milliseconds[unit], 1); amount > 1<<62/length || amount < -(1<<62)/length {
		return nil, mongoerr.New(5976500, "invalid dateAdd 'amount' parameter value: %d %s", amount, unit)
	}
	return addUnits(date, unit, sign*amount, zone), nil
}

func addUnits(date bson.DateTime, unit string, amount int64, zone *time.Location) bson.DateTime {
	if length := milliseconds[unit]; length > 0 {
		return date + bson.DateTime(amount*length)
	}
	t := date.Time().In(zone)
	year, month, day := t.Date()
	switch unit {
	case "day":
		day += int(amount)
	case "week":
		day += 7 * int(amount)
	default:
		month += time.Month(amount) * time.Month(monthsIn(unit))
		// Clamp to the last day of a shorter month.
		day = min(day, time.Date(year, month+1, 0, 0, 0, 0, 0, time.UTC).Day())
	}
	hour, minute, second := t.Clock()
	return bson.NewDateTimeFromTime(time.Date(year, month, day, hour, minute, second, t.Nanosecond(), zone))
}

// monthsIn returns the length in months of a month, quarter or year.
func monthsIn(unit string) int { return map[string]int{"month": 1, "quarter": 3, "year": 12}[unit] }

func dateDiff(p *parameters) (any, error) {
	var dates [2]any
	for i, name := range []string{"startDate", "endDate"} {
		var err error
		if dates[i], err = p.value(name, nil); err != nil || bsonval.IsNullish(dates[i]) {
			return nil, err
		}
	}
	unit, err := p.unit("$dateDiff")
	if unit == "" || err != nil {
		return nil, err
	}
	first := time.Sunday
	if unit == "week" {
		ok := false
		if first, ok, err = p.firstDay("$dateDiff"); !ok || err != nil {
			return nil, err
		}
	}
	zone, err := p.zone()
	if zone == nil || err != nil {
		return nil, err
	}
	var times [2]bson.DateTime
	for i, name := range []string{"startDate", "endDate"} {
		if times[i], err = dateOf(dates[i]); err != nil {
			return nil, mongoerr.New(5166307, "$dateDiff requires '%s' to be a date, but got %s",
				name, bsonval.TypeName(dates[i]))
		}
	}
	if unit == "millisecond" {
		return int64(times[1] - times[0]), nil
	}
	return unitsBetween(times[0].Time().In(zone), times[1].Time().In(zone), unit, first), nil
}

// unitsBetween counts the unit boundaries between two times: a minute before midnight and a minute
// after it are one day apart.
func unitsBetween(from, to time.Time, unit string, first time.Weekday) int64 {
	switch length := milliseconds[unit]; {
	case length > 0:
		// Count on the wall clock, then undo any change of the UTC offset.
		_, before := from.Zone()
		_, after := to.Zone()
		return wallClockUnits(to, length) - wallClockUnits(from, length) + int64(before-after)*1000/length
	case unit == "day":
		return dayNumber(to) - dayNumber(from)
	case unit == "week":
		return (dayNumber(to) - dayNumber(from) + daysIntoWeek(from, first) - daysIntoWeek(to, first)) / 7
	}
	inUnit := monthsIn(unit)
	months := func(t time.Time) int64 { return int64(t.Year()*12+int(t.Month())-1) / int64(inUnit) }
	return months(to) - months(from)
}

// wallClockUnits returns t's local time in units of length milliseconds.
func wallClockUnits(t time.Time, length int64) int64 {
	hour, minute, second := t.Clock()
	return dayNumber(t)*(86_400_000/length) + int64(hour*3600+minute*60+second)*1000/length
}

// dayNumber returns t's local date in days since the Unix epoch.
func dayNumber(t time.Time) int64 {
	year, month, day := t.Date()
	return time.Date(year, month, day, 0, 0, 0, 0, time.UTC).Unix() / 86400
}

func daysIntoWeek(t time.Time, first time.Weekday) int64 { return int64((t.Weekday() - first + 7) % 7) }

func dateTrunc(p *parameters) (any, error) {
	v, err := p.value("date", nil)
	if err != nil || bsonval.IsNullish(v) {
		return nil, err
	}
	size, err := p.value("binSize", int32(1))
	if err != nil || bsonval.IsNullish(size) {
		return nil, err
	}
	bin, ok := bsonval.WholeNumber(size)
	switch {
	case !ok:
		return nil, mongoerr.New(5439017,
			"$dateTrunc requires 'binSize' to be a 64-bit integer, but got value '%s' of type %s",
			bsonval.Format(size), bsonval.TypeName(size))
	case bin <= 0:
		return nil, mongoerr.New(5439018, "$dateTrunc requires 'binSize' to be greater than 0, but got value %d", bin)
	}
	unit, err := p.unit("$dateTrunc")
	if unit == "" || err != nil {
		return nil, err
	}
	first := time.Sunday
	if unit == "week" {
		if first, ok, err = p.firstDay("$dateTrunc"); !ok || err != nil {
			return nil, err
		}
	}
	zone, err := p.zone()
	if zone == nil || err != nil {
		return nil, err
	}
	date, err := dateOf(v)
	if err != nil {
		return nil, mongoerr.New(5439012, "$dateTrunc requires 'date' to be a date, but got %s", bsonval.TypeName(v))
	}
	if bin > 100_000_000_000 {
		return nil, mongoerr.New(5439006, "dateTrunc unsupported binSize value")
	}
	return truncateDate(date, unit, bin, zone, first), nil
}

// truncateDate rounds down to the start of a bin. Bins are counted from 1 January 2000, and week
// bins from the first start of a week on or after it.
func truncateDate(date bson.DateTime, unit string, bin int64, zone *time.Location, first time.Weekday) bson.DateTime {
	zero := time.Date(2000, 1, 1, 0, 0, 0, 0, zone)
	if unit == "week" {
		zero = zero.AddDate(0, 0, int(first-zero.Weekday()+7)%7)
	}
	start := bson.NewDateTimeFromTime(zero)
	if length := milliseconds[unit]; length > 0 {
		return date - bson.DateTime(remainder(int64(date-start), bin*length))
	}
	distance := unitsBetween(zero, date.Time().In(zone), unit, first)
	return addUnits(start, unit, distance-remainder(distance, bin), zone)
}

// remainder is never negative.
func remainder(n, by int64) int64 { return (n%by + by) % by }
