package journal

// How documents of MongoDB describe themselves to timelines, pages and the inference of leases.

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	corejournal "github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
)

// Change returns the write as the core sees it.
func (w *Write) Change() corejournal.Change {
	return corejournal.Change{Point: w.Point, Collection: w.Collection, Key: w.Key, Document: written{w}}
}

type written struct{ *Write }

func (w written) Fields(start time.Time) (all []corejournal.Field) {
	for _, field := range w.Document {
		all = append(all, corejournal.Field{Key: field.Key, Value: clock{start}.value(field.Value)})
	}
	return all
}

func (w written) Brief(start time.Time) string { return clock{start}.brief(w.Document) }

func (w written) Durations(now time.Time) []time.Duration { return documentDurations(w.Document, now) }

func (w written) Canonical() Data {
	return &Write{w.Point, w.Collection, w.Key, sortFields(w.Document)}
}

func sortFields(document bson.D) bson.D {
	if document == nil {
		return nil
	}
	document = slices.Clone(document)
	for i, field := range document {
		if inner, is := field.Value.(bson.D); is {
			document[i].Value = sortFields(inner)
		}
	}
	slices.SortStableFunc(document, func(a, b bson.E) int { return strings.Compare(a.Key, b.Key) })
	return document
}

// clock formats dates as virtual time.
type clock struct{ start time.Time }

// value formats a field for display.
func (c clock) value(value any) string {
	switch v := value.(type) {
	case nil:
		return "null"
	case string:
		return v
	case bson.DateTime:
		if since := v.Time().Sub(c.start); since > -24*time.Hour && since < 24*time.Hour {
			return "at " + corejournal.Clock(since)
		}
		return v.Time().UTC().Format("2006-01-02 15:04:05")
	case bson.Timestamp:
		return fmt.Sprintf("%d s, %d", int64(v.T)-c.start.Unix(), v.I)
	case bson.D:
		fields := make([]string, len(v))
		for i, field := range v {
			fields[i] = field.Key + ": " + c.value(field.Value)
		}
		return "{" + strings.Join(fields, ", ") + "}"
	case bson.A:
		elements := make([]string, len(v))
		for i, element := range v {
			elements[i] = c.value(element)
		}
		return "[" + strings.Join(elements, ", ") + "]"
	}
	return fmt.Sprint(value)
}

// brief formats a document without its _id.
func (c clock) brief(document bson.D) string {
	var fields []string
	for _, field := range document {
		if field.Key != "_id" {
			fields = append(fields, field.Key+": "+c.briefValue(field.Value))
		}
	}
	return "{" + strings.Join(fields, ", ") + "}"
}

func (c clock) briefValue(value any) string {
	switch v := value.(type) {
	case string:
		return fmt.Sprintf("%q", v)
	case bson.DateTime:
		if at := v.Time().UTC(); at.Before(c.start) || at.Sub(c.start) >= 24*time.Hour {
			return at.Format("2006-01-02 15:04:05")
		}
		return v.Time().UTC().Format("15:04:05.000")
	case bson.Binary:
		return fmt.Sprintf("%d bytes", len(v.Data))
	case bson.D:
		return c.brief(v)
	}
	return fmt.Sprint(value)
}

// durationFields matches the names of fields that hold durations.
var durationFields = regexp.MustCompile(`(?i)ttl|lease|timeout|duration|expir|visib`)

// documentDurations returns the durations in a document, and the time until each of its timestamps.
func documentDurations(document bson.D, now time.Time) (all []time.Duration) {
	for _, field := range document {
		switch value := field.Value.(type) {
		case bson.DateTime:
			all = append(all, value.Time().Sub(now))
		case bson.D:
			all = append(all, documentDurations(value, now)...)
		case int32, int64, float64, string:
			text := fmt.Sprint(value)
			number, _ := strconv.ParseFloat(text, 64) // 0 if it is not a number
			if ahead, is := operation.UntilUnixTime(number, now); is {
				all = append(all, ahead)
			} else if durationFields.MatchString(field.Key) {
				all = append(all, durationOf(field.Key, text))
			}
		}
	}
	return all
}

// durationOf guesses the unit of a number from its name and its size: a time.Duration is stored in
// nanoseconds.
func durationOf(name, value string) time.Duration {
	if d, err := time.ParseDuration(value); err == nil {
		return d
	}
	number, err := strconv.ParseFloat(value, 64)
	switch name = strings.ToLower(name); {
	case err != nil:
		return 0
	case number >= float64(time.Second):
		return time.Duration(number)
	case strings.HasSuffix(name, "ms"), strings.Contains(name, "milli"), number > operation.MaxLease.Seconds():
		return time.Duration(number * float64(time.Millisecond))
	}
	return time.Duration(min(number, 2*operation.MaxLease.Seconds()) * float64(time.Second))
}
