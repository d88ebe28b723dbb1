package judge

// What a step that has met a fault tells its client in the end. A program that ignores the error of
// a read leaves the usual state, and still answers with a price of 0.

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/scene"
)

// These match the result of state.Words. A short word must stand alone, since "settled" has "ttl"
// in it, and "spending" has "pending".
var (
	// progressField matches the fields in which an answer says how the request has gone.
	progressField = regexp.MustCompile(`status|\blocation|message|\berr|error|warn|degraded|partial|stale|fallback|` +
		`cache|queued|\bpending|\b(un|re)?sent\b|notified|delivered|created|duplicate|already|replay`)
	// verdictField matches those that do so by a word, and may have an amount instead.
	verdictField = regexp.MustCompile(`^body$|state|result|outcome|source`)
	// countdownField matches those that say how much time is left. Any delay changes them.
	countdownField = regexp.MustCompile(`\b(p?ttl|expires|retry after|` +
		`(time|ms|secs?|seconds|minutes) (left|remaining)|remaining (time|ms|secs?|seconds|minutes))\b`)
)

// wrongAnswers is for a run that has left the usual state.
func (l *Library) wrongAnswers(got *observed.Observation, id scene.ID) (all []outcome.Outcome) {
	add := func(differences []outcome.Difference) {
		if len(differences) > 0 {
			all = append(all, outcome.Of(differences...))
		}
	}
	if got.Race != nil {
		add(l.otherCountdowns(got.Race, l.references[id]))
	}
	if !got.Disturbance.IsRealFault || !l.isInOrder(got, id) {
		return all
	}
	usual := l.Usual(id)
	for i, s := range got.Sent() {
		isHit := func(p observed.Period) bool {
			return p.From <= s.Answered().Time && s.Copies[0].Submitted.Time <= p.To
		}
		if s.Copies[0].IsAccepted && slices.ContainsFunc(got.Disturbance.Periods, isHit) {
			wrong, tolerated := l.wrongAnswer(got, s, i, usual)
			add(wrong)
			add(tolerated)
		}
	}
	return all
}

// wrongAnswer returns the fields that have another value than every reference gives them, or one
// that is stored nowhere. The answer to a repeat is right too, since a client or a driver may have
// retried. If the fault may be a good reason for its value, a field is tolerated as uncompared.
func (l *Library) wrongAnswer(got *observed.Observation, s observed.Step, index int, usual *Reference) (wrong, tolerated []outcome.Difference) {
	first := usual.Plain.Steps[index]
	told, want := l.fieldsOf(s), l.fieldsOf(first)
	again := want
	if reply, ok := l.Again[index]; ok {
		first.Reply = reply
		again = l.fieldsOf(first)
	}
	paths := slices.DeleteFunc(told.differsFrom(want), func(path string) bool {
		isRandom := outcome.IsMasked(want[path]) && told[path] != "" && told[path] != "0" // it may look like a word
		return told[path] == again[path] || isRandom
	})
	isUnjudged := func(path string) bool {
		isMeasure := state.IsMeasure(path) || countdownField.MatchString(state.Words(path))
		countsTries := again[path] != want[path] && s.Copies[0].Tries > 1
		return isMeasure || countsTries || !l.agreeOn(usual, index, path)
	}
	// An answer that says what has gone wrong may be true, although it is not the usual one.
	isCandid := func(path string) bool {
		_, isUsual := want[path]
		isWords := figure.FindString(told[path]) != told[path]
		isVerdict := progressField.MatchString(state.Words(path)) || (isWords && verdictField.MatchString(state.Words(path)))
		return !isUnjudged(path) && (!isUsual || isVerdict)
	}
	saysSo := slices.ContainsFunc(paths, isCandid)
	add := func(d outcome.Difference, path string, mayBeRight bool) {
		if mayBeRight || saysSo {
			tolerated = append(tolerated, uncompared(d, s, path))
		} else {
			wrong = append(wrong, d)
		}
	}
	for _, path := range paths {
		d := outcome.WrongAnswer.Of(s.Name, path)
		d.Diff = told.beside(want, path)
		add(d, path, isUnjudged(path))
	}
	for _, path := range l.unstoredFields(got, s, index, usual) {
		d := outcome.WrongAnswer.Of(s.Name, path).Because("its value is stored nowhere, whereas each run without faults has stored the one that it answers with")
		add(d, path, mayStoreAnother(got))
	}
	return wrong, tolerated
}

// otherCountdowns returns the fields that replyOf leaves out of a race, if no order has their
// value.
func (l *Library) otherCountdowns(race *observed.Race, orders []*Reference) (all []outcome.Difference) {
	for _, s := range race.Requests() {
		var usual []reply
		for _, order := range orders {
			if order.Plain.Race != nil {
				first, second := order.Plain.Race.InOrder()
				usual = append(usual, l.fieldsOf(first), l.fieldsOf(second))
			}
		}
		told := l.fieldsOf(s)
		for _, path := range slices.Sorted(maps.Keys(told)) {
			isAlike := func(other reply) bool { return other[path] == told[path] }
			if len(usual) > 0 && countdownField.MatchString(state.Words(path)) && !slices.ContainsFunc(usual, isAlike) {
				all = append(all, uncompared(outcome.WrongAnswer.Of(s.Name, path), s, path))
			}
		}
	}
	return all
}

// uncompared marks the difference in a field of an answer as one that no run can judge.
func uncompared(d outcome.Difference, s observed.Step, path string) outcome.Difference {
	d.Source = s.Route + "." + path
	d.Tolerated = outcome.Uncompared
	return d
}

// VaryingFields names the fields of the steps' answers that differ between the references, and are
// neither IDs nor times.
func (l *Library) VaryingFields(usual *Reference) []string {
	_, _, names := l.Replies.Normalized()
	return slices.DeleteFunc(names, func(name string) bool {
		return !slices.ContainsFunc(usual.Plain.Steps, func(s observed.Step) bool { return strings.HasPrefix(name+".", s.Route+".") })
	})
}

// agreeOn reports whether all variations of a reference have the same field in an answer.
func (l *Library) agreeOn(usual *Reference, step int, path string) bool {
	values := map[string]bool{}
	for _, sample := range usual.Told {
		values[l.Replies.Fields(sample.Records[step])[path]] = true
	}
	return len(usual.Told) > 1 && len(values) == 1
}
