// Package faultspec is the grammar of a fault in every kind of plan:
//
//	[fault] KIND key=value ...
//
// Package faults defines the kinds. Each backend (the simulator, the wire server) takes from a Spec
// the fields that it can inject, and rejects the others.
package faultspec

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// CommandPrefix turns the name of a MongoDB command into an injection point.
const CommandPrefix = "driver."

// All is the Count of count=all.
const All = -1

// Spec is a parsed fault.
type Spec struct {
	Kind, Process, Point, Position, Collection string
	Peers, Scene                               string
	Occurrence, Count                          int
	Span, After                                time.Duration
	Code                                       int32

	given []string
}

// synonyms maps the second spelling of a key to the first.
var synonyms = map[string]string{"command": "point", "for": "span", "peer": "peers"}

func canonical(key string) string {
	if first, ok := synonyms[key]; ok {
		return first
	}
	return key
}

// Has reports whether the key was given, in either spelling.
func (s *Spec) Has(key string) bool { return slices.Contains(s.given, canonical(key)) }

// Parse reads the words of one fault. Keys are those that the backend supports.
func Parse(words []string, keys ...string) (Spec, error) {
	if len(words) > 0 && words[0] == "fault" {
		words = words[1:]
	}
	if len(words) == 0 {
		return Spec{}, errors.New("kind is missing; write for example: lose-reply command=insert")
	}
	s := Spec{Kind: words[0], Occurrence: 1}
	for _, word := range words[1:] {
		key, value, _ := strings.Cut(word, "=")
		var err error
		switch {
		case !slices.ContainsFunc(keys, func(k string) bool { return canonical(k) == canonical(key) }):
			err = fmt.Errorf("unknown key; the keys are %s", strings.Join(keys, ", "))
		case s.Has(key):
			err = fmt.Errorf("%s is given twice", key)
		case key == word:
			err = fmt.Errorf("write %s=VALUE, without spaces around =", key)
		default:
			err = s.set(key, value)
		}
		if err != nil {
			return s, fmt.Errorf("field %.80q: %w", word, err)
		}
		s.given = append(s.given, canonical(key))
	}
	return s, nil
}

func (s *Spec) set(key, value string) (err error) {
	switch key {
	case "process":
		s.Process = value
	case "point":
		s.Point = value
	case "command":
		s.Point = CommandPrefix + value
	case "position":
		s.Position = value
	case "peers", "peer":
		s.Peers = value
	case "scene":
		s.Scene = value
	case "collection":
		s.Collection = value
	case "occurrence":
		s.Occurrence, err = Number(value)
	case "count":
		if value == "all" {
			s.Count = All
		} else if s.Count, err = Number(value); err != nil {
			err = errors.New("must be a positive number, or all")
		}
	case "span", "for":
		s.Span, err = span(value)
	case "after":
		s.After, err = duration(value)
	case "code":
		code, err := strconv.ParseInt(value, 10, 32)
		if err != nil {
			return errors.New("must be a MongoDB error code, such as 13")
		}
		s.Code = int32(code)
	}
	return err
}

// Number parses an integer, with an error that is fit for users.
func Number(text string) (int, error) {
	n, err := strconv.Atoi(text)
	if err != nil {
		return 0, errors.New("must be a whole number")
	}
	return n, nil
}

// Forever is the span of a fault that never ends. It is about 18 years, so that sums of a few spans
// do not overflow, and no round number, so that no other span equals it.
const Forever time.Duration = 1 << 59

const foreverText = "forever"

// FormatSpan formats a span as in a plan.
func FormatSpan(span time.Duration) string {
	if span == Forever {
		return foreverText
	}
	return span.String()
}

func span(text string) (time.Duration, error) {
	if text == foreverText {
		return Forever, nil
	}
	return duration(text)
}

func duration(text string) (time.Duration, error) {
	d, err := time.ParseDuration(text)
	if err != nil {
		return 0, errors.New("must be a duration with its unit and no space, such as 5s or 200ms")
	}
	return d, nil
}
