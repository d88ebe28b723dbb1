package clock

import (
	"testing"
	"time"
)

func TestASkipGivesTheAnswersThatItPassesAndIsNotShortenedByThem(t *testing.T) {
	var c Clock
	var given []time.Duration
	answerIn := func(span time.Duration) (stop func() bool) {
		return c.AnswerAt(c.Now().Add(span), func() { given = append(given, span) })
	}
	stopEarly, stopLate := answerIn(time.Hour), answerIn(3*time.Hour)
	if !c.Skip(2*time.Hour) || c.Skipped() != 2*time.Hour {
		t.Fatalf("want a skip of two hours, got %v", c.Skipped())
	}
	if len(given) != 1 || given[0] != time.Hour || stopEarly() || !stopLate() {
		t.Errorf("want only the answer after an hour, got %v", given)
	}
}
