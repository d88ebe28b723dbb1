// Package opsformat formats what the fencepost command and its console both show.
package opsformat

import (
	"bytes"
	"encoding/json"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/fencepost-sim/fencepost/engine/operate"
)

// Age formats seconds with its two largest units.
func Age(seconds int64) string {
	const minute, hour, day = 60, 3600, 86400
	switch {
	case seconds < minute:
		return fmt.Sprintf("%ds", seconds)
	case seconds < hour:
		return fmt.Sprintf("%dm%02ds", seconds/minute, seconds%minute)
	case seconds < day:
		return fmt.Sprintf("%dh%02dm", seconds/hour, seconds%hour/minute)
	}
	return fmt.Sprintf("%dd%02dh", seconds/day, seconds%day/hour)
}

// Count formats an overview's count, with a plus sign if it has reached the cap.
func Count(n int) string {
	if n >= operate.MaxCount {
		return strconv.Itoa(n) + "+"
	}
	return strconv.Itoa(n)
}

// Time formats a time in UTC, and the zero time as a dash.
func Time(t time.Time) string {
	if t.IsZero() {
		return "-"
	}
	return t.UTC().Format(time.DateTime + "Z")
}

// ParseTime reads a duration before now, or a time with its zone. An empty text is the zero time.
func ParseTime(text string, now time.Time) (time.Time, error) {
	if text = strings.TrimSpace(text); text == "" {
		return time.Time{}, nil
	}
	if ago, err := time.ParseDuration(daysAsHours(text)); err == nil && ago >= 0 {
		return now.Add(-ago), nil
	}
	t, err := time.Parse(time.RFC3339, strings.Replace(text, " ", "T", 1))
	if err != nil {
		err = fmt.Errorf("%w: %q is neither a duration such as 90m or 7d "+
			"nor a time with its zone such as 2026-01-31T09:00:00Z", operate.ErrInvalid, text)
	}
	return t, err
}

var leadingDays = regexp.MustCompile(`^(\d+(?:\.\d+)?)d(\d.*)?$`)

// daysAsHours rewrites a duration that begins with days, such as 7d or 1d12h, which package time
// does not read.
func daysAsHours(text string) string {
	match := leadingDays.FindStringSubmatch(text)
	if match == nil {
		return text
	}
	days, _ := strconv.ParseFloat(match[1], 64) // too many are infinite, which is no duration
	return strconv.FormatFloat(24*days, 'f', -1, 64) + "h" + match[2]
}

// TopicName names a topic with its group, if it has one.
func TopicName(scope operate.Scope) string {
	if scope.Group == "" {
		return scope.Topic
	}
	return scope.Topic + " in " + scope.Group
}

// Deliveries is a count with its noun.
func Deliveries(n int) string {
	if n == 1 {
		return "1 delivery"
	}
	return fmt.Sprintf("%d deliveries", n)
}

// PastTense has the verb of each kind of action.
var PastTense = map[string]string{
	"retry": "Retried", "skip": "Skipped", "dismiss": "Dismissed", "pause": "Paused", "resume": "Resumed", "remove": "Removed",
}

// Outcome says what an action of that kind did, or would do.
func Outcome(kind string, r operate.Result, dryRun bool) string {
	verb, object := PastTense[kind], Deliveries(r.Changed)
	switch {
	case r.Changed+r.Unchanged == 0:
		return "Nothing to " + kind + "."
	case r.IfItFails && r.Changed == 0:
		return "Nothing to do: it is already skipped if its running attempt fails."
	case r.IfItFails && dryRun:
		return "This would skip 1 delivery, if its running attempt fails."
	case r.IfItFails:
		return "The handler is running. The delivery is skipped if that attempt fails or snoozes."
	case r.Changed == 0 && kind == "resume":
		return "Nothing to do: the topic is not paused."
	case r.Changed == 0:
		return "Nothing to do: already " + strings.ToLower(verb) + "."
	case dryRun:
		verb = "This would " + kind
	}
	if kind == "pause" || kind == "resume" {
		object = "the topic"
	} else if r.OnlyCopies {
		object = "the deliveries that an interrupted takeover had copied"
	} else if kind == "remove" {
		object = "the subscription and its history"
	}
	if r.Unchanged > 0 {
		object += fmt.Sprintf("; another operator has acted on %d", r.Unchanged)
	}
	return verb + " " + object + "."
}

// SkipRequest describes a skip that has come while the attempt ran, or returns "". That of a failed
// attempt is among the delivery's actions.
func SkipRequest(a operate.Attempt) string {
	switch {
	case a.SkipRequest == nil, !a.EndedAt.IsZero() && a.State != operate.Succeeded:
		return ""
	case a.State == operate.Succeeded:
		return fmt.Sprintf("The skip by %s had no effect, since attempt %d succeeded", a.SkipRequest.By, a.Number)
	}
	return fmt.Sprintf("The skip by %s takes effect if attempt %d fails or snoozes", a.SkipRequest.By, a.Number)
}

// EventID returns the ID that a typed text names. The engine stores a UUID in lowercase, and some
// tools show it in capitals.
func EventID(typed string) string {
	typed = strings.TrimSpace(typed)
	if uuid.MatchString(typed) {
		return strings.ToLower(typed)
	}
	return typed
}

var uuid = regexp.MustCompile(`(?i)^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`)

// JSON indents a payload.
func JSON(text json.RawMessage) string {
	var indented bytes.Buffer
	if json.Indent(&indented, text, "", "  ") != nil {
		return string(text)
	}
	return indented.String()
}

// EscapeBidi writes Unicode's direction marks as escapes, so that they are shown and not obeyed.
func EscapeBidi(text string) string {
	var safe strings.Builder
	for _, r := range text {
		if unicode.Is(unicode.Bidi_Control, r) {
			fmt.Fprintf(&safe, `\u%04x`, r)
		} else {
			safe.WriteRune(r)
		}
	}
	return safe.String()
}

// Shorten keeps limit characters of a text, and says how many it leaves out. It cuts the middle,
// since a wrapped error ends with its cause.
func Shorten(limit int, text string) string {
	const room = len(" … 100 characters left out … ")
	runes := []rune(text)
	if len(runes) <= limit+room {
		return text
	}
	head, tail := runes[:limit/2], runes[len(runes)-limit/2:]
	return fmt.Sprintf("%s … %d characters left out … %s", string(head), len(runes)-len(head)-len(tail), string(tail))
}

// NoDelivery explains an event that is stored without a delivery.
const NoDelivery = "No replica has discovered this event yet, no group subscribes to its topic, " +
	"or its deliveries have expired."
