package expr

import (
	"regexp"
	"strconv"
	"strings"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

func dateFromString(p *parameters) (any, error) {
	layout, err := p.value("format", "")
	if err != nil {
		return nil, err
	}
	pattern, ok := layout.(string)
	if !ok && !bsonval.IsNullish(layout) {
		return nil, mongoerr.New(40684, "$dateFromString requires that 'format' be a string, found: %s with value %s",
			bsonval.TypeName(layout), bsonval.Format(layout))
	}
	if err := checkDateFormat(pattern, "dGHjLmMSuVYzZbB%"); err != nil {
		return nil, err
	}
	zone, err := p.zone()
	if err != nil {
		return nil, err
	}
	v, err := p.value("dateString", nil)
	if err != nil {
		return nil, err
	}
	if bsonval.IsNullish(v) {
		return p.value("onNull", nil)
	}
	text, ok := v.(string)
	switch {
	case !ok:
		err = mongoerr.New(mongoerr.ConversionFailure,
			"$dateFromString requires that 'dateString' be a string, found: %s with value %s",
			bsonval.TypeName(v), bsonval.Format(v))
	case zone == nil || bsonval.IsNullish(layout):
		return nil, nil
	default:
		var t time.Time
		if p.has("format") {
			t, err = parseFormattedDate(text, pattern, zone)
		} else {
			t, err = parseFreeformDate(text, zone)
		}
		if err == nil {
			return bson.NewDateTimeFromTime(t), nil
		}
	}
	if p.has("onError") && store.HasCode(err, mongoerr.ConversionFailure) {
		return p.value("onError", nil)
	}
	return nil, err
}

// plainLayouts and zonedLayouts are the layouts accepted without a format. MongoDB accepts more.
var (
	plainLayouts = []string{
		"2006-01-02T15:04:05", "2006-01-02T15:04", "2006-01-02 15:04:05", "2006-01-02 15:04", "2006-01-02",
		"20060102", "20060102T150405",
		"1/2/2006", "1/2/2006 15:04:05", "January 2, 2006", "Jan 2, 2006", "2 January 2006", "2 Jan 2006",
	}
	zonedLayouts = []string{
		"2006-01-02T15:04:05Z07:00", "2006-01-02T15:04:05Z0700", "2006-01-02T15:04Z07:00",
		"2006-01-02 15:04:05Z07:00", "2006-01-02 15:04:05 Z07:00",
		"2006-01-02 15:04:05 Z0700", "2006-01-02Z07:00", "20060102T150405Z07:00", time.RFC1123Z,
	}
)

var isoShaped = regexp.MustCompile(`^\d{4}-\d`)

// parseFreeformDate parses a date string without a format.
func parseFreeformDate(text string, zone *time.Location) (time.Time, error) {
	for _, layout := range plainLayouts {
		if t, err := time.ParseInLocation(layout, text, zone); err == nil {
			return t, nil
		}
	}
	for _, layout := range zonedLayouts {
		t, err := time.Parse(layout, text)
		if err == nil && zone != time.UTC {
			err = mongoerr.New(mongoerr.ConversionFailure,
				"you cannot pass in a date/time string with time zone information together with a timezone argument")
			return t, err
		}
		if err == nil {
			return t, nil
		}
	}
	if strings.ContainsAny(text, "0123456789") && !isoShaped.MatchString(text) {
		return time.Time{}, mongoerr.Unmodelled("reading " + bsonval.Format(text) + " as a date without a format")
	}
	return time.Time{}, mongoerr.New(mongoerr.ConversionFailure, "Error parsing date string '%s'", text)
}

// formatWidths are the maximum digits for each format specifier.
var formatWidths = map[byte]int{'Y': 4, 'G': 4, 'm': 2, 'd': 2, 'H': 2, 'M': 2, 'S': 2, 'L': 3, 'j': 3, 'V': 2, 'u': 1}

// parseFormattedDate parses a date string with a validated format.
func parseFormattedDate(text, layout string, zone *time.Location) (time.Time, error) {
	parseError := func(why string) error {
		return mongoerr.New(mongoerr.ConversionFailure, "Error parsing date string '%s'; %s", text, why)
	}
	found, rest := map[byte]int{}, text
	for i := 0; i < len(layout); i++ {
		if layout[i] != '%' || layout[i+1] == '%' {
			if layout[i] == '%' {
				i++
			}
			if !strings.HasPrefix(rest, layout[i:i+1]) {
				return time.Time{}, parseError("The separation symbol could not be found")
			}
			rest = rest[1:]
			continue
		}
		i++
		n, length, ok := readPart(rest, layout[i])
		if !ok {
			return time.Time{}, parseError("no value for %" + layout[i:i+1])
		}
		found[layout[i]], rest = n, rest[length:]
	}
	if rest != "" {
		return time.Time{}, parseError("Trailing data")
	}
	return assembleDate(found, zone, parseError)
}

// readPart parses the value of one format specifier, and returns the length consumed.
func readPart(text string, part byte) (value, length int, ok bool) {
	switch part {
	case 'b', 'B':
		for month := time.January; month <= time.December; month++ {
			name := month.String()
			if part == 'b' {
				name = name[:3]
			}
			if len(text) >= len(name) && strings.EqualFold(text[:len(name)], name) {
				return int(month), len(name), true
			}
		}
		return 0, 0, false
	case 'z', 'Z':
		return readOffset(text, part == 'Z')
	}
	for length < len(text) && length < formatWidths[part] && text[length] >= '0' && text[length] <= '9' {
		length++
	}
	value, err := strconv.Atoi(text[:length])
	return value, length, err == nil
}

// readOffset parses a UTC offset, such as +0100, or +60 if minutes is true. It returns minutes.
func readOffset(text string, minutes bool) (value, length int, ok bool) {
	if strings.HasPrefix(text, "Z") && !minutes {
		return 0, 1, true
	}
	for length = min(len(text), 1); length < len(text) && (text[length] >= '0' && text[length] <= '9' || text[length] == ':'); length++ {
	}
	if minutes {
		value, err := strconv.Atoi(text[:length])
		return value, length, err == nil
	}
	zone, err := zoneNamed(text[:length])
	if err != nil || length < 3 {
		return 0, 0, false
	}
	_, offset := time.Unix(0, 0).In(zone).Zone()
	return offset / 60, length, true
}

// assembleDate builds a time from the values of the format specifiers.
func assembleDate(found map[byte]int, zone *time.Location, parseError func(string) error) (time.Time, error) {
	has := func(part byte) bool { _, is := found[part]; return is }
	for _, offset := range []byte{'z', 'Z'} {
		if !has(offset) {
			continue
		}
		if zone != time.UTC {
			return time.Time{}, mongoerr.New(mongoerr.ConversionFailure,
				"you cannot pass in a date/time string with GMT offset together with a timezone argument")
		}
		zone = time.FixedZone("", found[offset]*60)
	}
	year, month, day := found['Y'], found['m']+found['b']+found['B'], found['d']
	switch {
	case has('G') && has('V'):
		weekday := 1
		if has('u') {
			weekday = found['u']
		}
		fourth := time.Date(found['G'], 1, 4, 0, 0, 0, 0, time.UTC)
		year, month, day = found['G'], 1, 4-isoDay(fourth)+(found['V']-1)*7+weekday
	case has('Y') && has('j'):
		month, day = 1, found['j']
	case !has('Y') || month == 0 || day == 0:
		return time.Time{}, parseError("an incomplete date/time string has been found, with elements missing")
	case month > 12 || day > 31 || found['H'] > 24 || found['M'] > 59 || found['S'] > 59:
		return time.Time{}, parseError("The parsed date was invalid")
	case time.Date(year, time.Month(month), day, 0, 0, 0, 0, time.UTC).Day() != day:
		return time.Time{}, parseError("The parsed date was invalid")
	}
	return time.Date(year, time.Month(month), day, found['H'], found['M'], found['S'], found['L']*1e6, zone), nil
}
