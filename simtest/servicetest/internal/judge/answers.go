package judge

// What a step that has met a fault tells its client in the end. A program that ignores the error of
// a read leaves the usual state, and still answers with a price of 0.

import (
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/scene"
)

// wrongAnswers is for a run that has left the usual state.
func (l *Library) wrongAnswers(got *observed.Observation, id scene.ID) (all []outcome.Outcome) {
	add := func(differences []outcome.Difference) {
		if len(differences) > 0 {
			all = append(all, outcome.Of(differences...))
		}
	}
	if got.Race != nil {
		add(l.otherTimed(got.Race, l.references[id]))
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
	took := max(s.Answered().Time-s.Released().Time, first.Answered().Time-first.Released().Time)
	shift := (s.Answered().Time - first.Answered().Time).Abs()
	told, want := l.fieldsOf(s), l.fieldsOf(first)
	again := want
	if reply, ok := l.Again[index]; ok {
		first.Reply = reply
		again = l.fieldsOf(first)
	}
	differing := told.differsFrom(want)
	paths := slices.DeleteFunc(slices.Clone(differing), func(path string) bool {
		isRandom := outcome.IsMasked(want[path]) && told[path] != "" && told[path] != "0" // it may look like a word
		return told[path] == again[path] || isRandom
	})
	isUnjudged := func(path string) bool {
		countsTries := again[path] != want[path] && s.Copies[0].Tries > 1
		return countsTries || l.isUnsteady(s, path) || mayMeasure(want[path], told[path], took, shift) || !l.agreeOn(usual, index, path)
	}
	// An answer with other words or another status may say what has gone wrong, and so be true.
	isCandid := func(path string) bool {
		_, isUsual := want[path]
		isWords := told[path] != "" && !isNumber(told[path])
		isFlag := isBit(want[path]) && isBit(told[path])
		return path == statusField || (!isUnjudged(path) && (!isUsual || isWords)) || (isFlag && again[path] == want[path])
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
	// A repeat may rightly count no changed rows, but not name a price of 0. A flag, a word or a
	// status beside that number would have told the client which it is.
	isAmount := func(path string) bool {
		return path != statusField && isNumber(want[path]) && isNumber(told[path]) && !(isBit(want[path]) && isBit(told[path]))
	}
	if !slices.ContainsFunc(differing, func(path string) bool { return !isAmount(path) && !l.isUnsteady(s, path) }) {
		for _, path := range differing {
			if !slices.Contains(paths, path) && !l.isUnsteady(s, path) {
				tolerated = append(tolerated, uncompared(outcome.WrongAnswer.Of(s.Name, path), s, path+ofRepeat))
			}
		}
	}
	for _, path := range l.unstoredFields(got, s, index, usual) {
		d := outcome.WrongAnswer.Of(s.Name, path).Because("its value is stored nowhere, whereas each run without faults has stored the one that it answers with")
		// A correct program may have stored the request ID of an earlier try, the token of one that
		// has ended late, or the name that a process has taken at its restart.
		add(d, path, isInterrupted(got))
	}
	return wrong, tolerated
}

// ofRepeat ends the name by which a user ignores a field only where it is that of a repeat.
const ofRepeat = ".again"

func isNumber(text string) bool {
	_, err := strconv.ParseFloat(text, 64)
	return err == nil
}

func isBit(text string) bool { return text == "0" || text == "1" }

// onTime is the delay up to which an answer has come as early as usual.
const onTime = 50 * time.Millisecond

// mayMeasure reports whether a number could have changed because it counts tries, elapsed time or
// time that is left. The request has lasted for took, and its answer has moved by shift. The unit
// is unknown, so only a number that falls to 0, or that changes without a delay, is ruled out.
func mayMeasure(usual, own string, took, shift time.Duration) bool {
	want, wantErr := strconv.ParseFloat(usual, 64)
	told, toldErr := strconv.ParseFloat(own, 64)
	if wantErr != nil || toldErr != nil {
		return false
	}
	const maxTries = 3
	isSmall := math.Abs(told-want) <= float64(maxTries+(took+shift).Milliseconds())
	return isSmall || want == 0 || (told != 0 && shift > onTime)
}

// isUnsteady reports whether runs without faults differ in a field of a request's answer, or the
// user ignores that field.
func (l *Library) isUnsteady(s observed.Step, path string) bool {
	name := s.Route + "." + path
	return l.Timed[name] || l.Replies.Varies(s.Route, path) || (path != statusField && l.Form.Ignores(name))
}

// ChangedNumbers returns the two values of each number in which two answers differ, by its path.
func (l *Library) ChangedNumbers(a, b observed.Step) map[string][2]float64 {
	first, second := l.fieldsOf(a), l.fieldsOf(b)
	changed := map[string][2]float64{}
	for _, path := range first.differsFrom(second) {
		from, fromErr := strconv.ParseFloat(first[path], 64)
		to, toErr := strconv.ParseFloat(second[path], 64)
		if path != statusField && fromErr == nil && toErr == nil {
			changed[path] = [2]float64{from, to}
		}
	}
	return changed
}

// LearnTimed takes one request in two runs without faults that differ only in their pace.
func (l *Library) LearnTimed(quick, slow observed.Step) {
	for path := range l.ChangedNumbers(quick, slow) {
		l.Timed[quick.Route+"."+path] = true
	}
}

// LearnCounts takes one request in two runs that leave the same data, of which the second has had
// one more request by then. A number that moves by one counts requests, or those that a rate limit
// has left. One that is ever 0 may be a flag.
func (l *Library) LearnCounts(usual, later observed.Step) {
	for path, values := range l.ChangedNumbers(usual, later) {
		if min(values[0], values[1]) > 0 && math.Abs(values[0]-values[1]) == 1 {
			l.Timed[usual.Route+"."+path] = true
		}
	}
}

// HasNumber reports whether the answer to a request has one.
func (l *Library) HasNumber(s observed.Step) bool {
	fields := l.fieldsOf(s)
	delete(fields, statusField)
	return slices.ContainsFunc(slices.Collect(maps.Values(fields)), isNumber)
}

// otherTimed returns the fields that replyOf leaves out of a race, if no order has their value.
func (l *Library) otherTimed(race *observed.Race, orders []*Reference) (all []outcome.Difference) {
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
			if len(usual) > 0 && l.Timed[s.Route+"."+path] && !slices.ContainsFunc(usual, isAlike) {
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
