package judge

// What a step that has met a fault tells its client in the end. A program that ignores the error of
// a read leaves the usual state, and still answers with a price of 0.

import (
	"regexp"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/scene"
)

// These match the result of wordsOf. A short word must stand alone, since "settled" has "ttl" in
// it, and "spending" has "pending".
var (
	// progressField matches the fields in which an answer says how the request has gone.
	progressField = regexp.MustCompile(`status|\blocation|message|\berr|error|warn|degraded|partial|stale|fallback|` +
		`cache|queued|\bpending|\b(un|re)?sent\b|notified|delivered|created|duplicate|already|replay`)
	// verdictField matches those that do so by a word, and may have an amount instead.
	verdictField = regexp.MustCompile(`^body$|state|result|outcome|source`)
	// effortField matches those that measure the request itself.
	effortField = regexp.MustCompile(`took|elapsed|duration|latency|\bms$|expires|uptime|attempt|\btries|retries|retry`)
	// countdownField matches those that say how much time is left. Any delay changes them.
	countdownField = regexp.MustCompile(`\b(p?ttl|expires in|retry after|` +
		`(time|ms|secs?|seconds|minutes) (left|remaining)|remaining (time|ms|secs?|seconds|minutes))\b`)
)

var wordBreak = regexp.MustCompile(`(\p{Ll})(\p{Lu})|[^\pL]+`)

// wordsOf turns a path such as "body.cacheTTL" into "body cache ttl".
func wordsOf(path string) string { return strings.ToLower(wordBreak.ReplaceAllString(path, "$1 $2")) }

// wrongAnswers is for a run that has left the usual state.
func (l *Library) wrongAnswers(got *observed.Observation, id scene.ID) (all []outcome.Outcome) {
	if !got.Disturbance.IsRealFault || !l.isInOrder(got, id) {
		return nil
	}
	usual := l.Usual(id)
	for i, s := range got.Sent() {
		isHit := func(p observed.Period) bool {
			return p.From <= s.Answered().Time && s.Copies[0].Submitted.Time <= p.To
		}
		if s.Copies[0].IsAccepted && slices.ContainsFunc(got.Disturbance.Periods, isHit) {
			if o := l.wrongAnswer(s, i, usual); len(o) > 0 {
				all = append(all, o)
			}
		}
	}
	return all
}

// wrongAnswer returns the fields that have another value than every reference gives them. The
// answer to a repeat is right too, since a client or a driver may have retried.
func (l *Library) wrongAnswer(s observed.Step, index int, usual *Reference) outcome.Outcome {
	first := usual.Plain.Steps[index]
	told, want := l.replyOf(s, Control{}), l.replyOf(first, Control{})
	again := want
	if reply, ok := l.Again[index]; ok {
		first.Reply = reply
		again = l.replyOf(first, Control{})
	}
	paths := slices.DeleteFunc(told.differsFrom(want), func(path string) bool {
		isOfRepeat := told[path] == again[path] || (again[path] != want[path] && s.Copies[0].Tries > 1)
		isRandom := outcome.IsMasked(want[path]) && told[path] != "" && told[path] != "0" // it may look like a word
		return isOfRepeat || isRandom || effortField.MatchString(wordsOf(path)) || !l.agreeOn(usual, index, path)
	})
	// An answer that says what has gone wrong is true, although it is not the usual one.
	isCandid := slices.ContainsFunc(paths, func(path string) bool {
		_, isUsual := want[path]
		isWords := figure.FindString(told[path]) != told[path]
		return !isUsual || progressField.MatchString(wordsOf(path)) || (isWords && verdictField.MatchString(wordsOf(path)))
	})
	var all []outcome.Difference
	for _, path := range paths {
		d := outcome.WrongAnswer.Of(s.Name, path)
		d.Diff = told.beside(want, path)
		if isCandid {
			d.Source = s.Route
			d.Tolerated = "after a fault, an answer says that something is not as usual, and its other values are not compared, for"
		}
		all = append(all, d)
	}
	return outcome.Of(all...)
}

// agreeOn reports whether all variations of a reference have the same field in an answer.
func (l *Library) agreeOn(usual *Reference, step int, path string) bool {
	values := map[string]bool{}
	for _, sample := range usual.Told {
		values[l.Replies.Fields(sample.Records[step])[path]] = true
	}
	return len(usual.Told) > 1 && len(values) == 1
}
