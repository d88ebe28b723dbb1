package mysql

// The durations that a statement shows. The search makes its faults outlast them.

import (
	"strconv"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/backend/mysql/wire"
)

// span is a literal or a placeholder that may be a time, or the amount of an INTERVAL.
type span struct {
	text      string
	parameter int           // counts from 1, and is 0 for a literal
	unit      time.Duration // is 0 for a time
}

var units = map[string]time.Duration{
	"microsecond": time.Microsecond, "second": time.Second, "minute": time.Minute, "hour": time.Hour,
}

func spansIn(sql string, tokens []token) (spans []span) {
	placeholders := 0
	for i, t := range tokens {
		s := span{text: strings.Trim(sql[t.start:t.end], `'"`)}
		if t.word == "?" {
			placeholders++
			s.parameter = placeholders
		}
		if isOneOf(wordAt(tokens, i-1), "interval", "-") {
			s.unit = units[wordAt(tokens, i+1)]
		} else if wordAt(tokens, i-4) == "timestampadd" {
			s.unit = units[wordAt(tokens, i-2)]
		}
		if s.parameter > 0 || s.unit > 0 || looksLikeTime(s.text) {
			spans = append(spans, s)
		}
	}
	return spans
}

func (s *statement) leases(parameters []wire.Value) (leases []time.Duration) {
	for _, span := range s.spans {
		if span.parameter > 0 && span.parameter <= len(parameters) {
			span.text = parameters[span.parameter-1].Text
		}
		duration, _ := untilTime(span.text)
		if span.unit > 0 {
			amount, _ := strconv.ParseFloat(span.text, 64) // a column counts as 0
			duration = time.Duration(amount * float64(span.unit))
		}
		if duration != 0 {
			leases = append(leases, duration.Abs())
		}
	}
	return leases
}

func looksLikeTime(text string) bool { return len(text) >= len(time.DateTime) && text[4] == '-' }

// untilTime accepts only a time within a day of now.
func untilTime(text string) (ahead time.Duration, ok bool) {
	if !looksLikeTime(text) {
		return 0, false
	}
	at, err := time.Parse(time.DateTime, text)
	if err != nil || time.Until(at).Abs() > 24*time.Hour {
		return 0, false
	}
	return time.Until(at), true
}
