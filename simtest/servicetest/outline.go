package servicetest

// What one slow run shows about the workload: its steps, the data that each touches, and how long
// its work in the background takes. The other runs are paced and aimed by that.

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/crashtable"
	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/timeline"
	"github.com/fencepost-sim/fencepost/internal/core/window"
)

// outline is empty until the survey has run.
type outline struct {
	steps  []stepOutline
	pauses []pause
	// isSlow says that the runs must be as slow as the survey, or they would end otherwise.
	isSlow bool
	// maxWait is the longest wait between two steps that is known to let nothing expire. It is 0 if
	// the flow tolerates any.
	maxWait time.Duration
}

// stepOutline is a step of a run without faults.
type stepOutline struct {
	name, role string
	asked      Request
	reply      history.Reply
	// answer is request.finalAnswer.
	answer string
	// handling has the calls that its answer waits for, and background those that follow from it.
	handling, background []crashtable.Deed
	// lag is how long the background may take, with the poll that starts it.
	lag time.Duration
}

// survey gives each step Recovery for its work, or less if the flow fails then. It returns no probe
// if a violation ends the run.
func (a *application) survey(recovery time.Duration, play crashtable.Player) (slow []*probe, err error) {
	v := fewVariations[0]
	v.isSurvey = true
	for _, v.waits = range []time.Duration{recovery, recovery / 4, recovery / 16} {
		slow, err = a.probeAll(script{isPaced: true}, []variation{v}, play)
		if len(slow) == 0 || slow[0].flowErr == nil {
			return slow, err
		}
	}
	return nil, invalid(fmt.Errorf("Service.Flow fails without any fault: %w%s\n"+
		"If the flow is right, this is a bug that needs no fault. No table runs until it is gone", slow[0].flowErr, slow[0].clues))
}

// learnMaxWait lets a flow wait for as long as a long outage takes, or even a backoff of that
// length after it, unless the flow then ends otherwise.
func (a *application) learnMaxWait(slow *probe, recovery time.Duration, play crashtable.Player) error {
	a.outline.maxWait = slow.waits
	if slow.waits < recovery {
		return nil
	}
	outage := crashtable.LongOutage(recovery)
	once := outage + 2*recovery
	for _, try := range []struct{ waits, maxWait time.Duration }{{once + outage, 0}, {once, once}} {
		v := fewVariations[0]
		v.waits = try.waits
		alike, err := a.probeAll(script{isPaced: true}, []variation{v}, play, slow)
		if err != nil {
			return err
		}
		if len(alike) > 1 {
			a.outline.maxWait = try.maxWait
			break
		}
	}
	return nil
}

// outlineOf reads a probe that is over. Its last stretch was idle.
func (d *serviceDriver) outlineOf() (o outline) {
	deeds := slices.DeleteFunc(d.run.Deeds(d.run.Now-2*d.recovery), func(deed crashtable.Deed) bool { return deed.IsIdle })
	sent := d.sentSteps()
	for i, s := range sent {
		end := s.answered().Time + gap + d.recovery
		if i+1 < len(sent) {
			end = min(end, sent[i+1].sent().Time)
		}
		isOther := func(deed crashtable.Deed) bool { return deed.Event < s.sent().Event || deed.Time >= end }
		o.steps = append(o.steps, d.outlineOfStep(s, slices.DeleteFunc(slices.Clone(deeds), isOther)))
	}
	o.pauses = d.flow.pauses
	for i, p := range o.pauses {
		for _, deed := range deeds {
			at := d.run.Start().Add(deed.Time)
			if (deed.Writes || deed.Changes) && !deed.Of(faultspec.Network) && at.After(p.begins) && at.Before(p.ends) {
				o.pauses[i].work = append(o.pauses[i].work, at)
			}
		}
	}
	return o
}

func (d *serviceDriver) outlineOfStep(s *step, deeds []crashtable.Deed) stepOutline {
	o := stepOutline{name: s.Name, role: s.role, asked: s.asked, reply: s.reply, answer: s.finalAnswer()}
	answered := s.answered()
	serving := []string{s.role}
	for _, deed := range deeds {
		handles := deed.Event < answered.Event && slices.Contains(serving, deed.Process)
		switch {
		case deed.Of(faultspec.Network) && handles:
			serving = append(serving, deed.Peer)
		case deed.Of(faultspec.Network), timeline.IsHandshake(deed.Point):
		case handles:
			o.handling = append(o.handling, deed)
		default:
			o.background = append(o.background, deed)
		}
	}
	var period time.Duration
	for _, deed := range o.background {
		period = max(period, deed.Period)
		if deed.Changes {
			o.lag = min(d.recovery, max(0, deed.Time-answered.Time)+period)
		}
	}
	return o
}

// touched has whether some calls write each object that they touch.
type touched map[string]bool

func touchedBy(lists ...[]crashtable.Deed) touched {
	objects := touched{}
	for _, deed := range slices.Concat(lists...) {
		if deed.Object != "" {
			objects[deed.Object] = objects[deed.Object] || deed.Writes
		}
	}
	return objects
}

// conflicts returns the objects that both touch, and that one of them writes.
func (t touched) conflicts(other touched) touched {
	shared := touched{}
	for object, writes := range t {
		for otherObject, otherWrites := range other {
			mayBeSame := object == otherObject || object == window.AnyObject || otherObject == window.AnyObject
			if mayBeSame && (writes || otherWrites) {
				shared[object] = true
				shared[otherObject] = true
			}
		}
	}
	return shared
}

func (t touched) has(object string) bool { return t[object] }

var token = regexp.MustCompile(`[\pL\d]+`)

// needsAnswer reports whether a step may use something that only the answer to the one before has
// told the client. No client could then send the two at once.
func (o outline) needsAnswer(index int) bool {
	known := map[string]bool{}
	tokensOf := func(header map[string][]string, texts ...string) []string {
		return token.FindAllString(fmt.Sprint(header, texts), -1)
	}
	learn := func(tokens []string) {
		for _, word := range tokens {
			known[word] = true
		}
	}
	for i, s := range o.steps[:index] {
		learn(tokensOf(s.asked.Header, s.asked.URL, s.asked.Body))
		if i < index-1 {
			learn(tokensOf(s.reply.Header, s.reply.Body))
		}
	}
	last, asked := o.steps[index-1].reply, o.steps[index].asked
	told := tokensOf(nil, slices.Concat([]string{last.Body}, last.Header["Location"], last.Header["Set-Cookie"])...)
	return slices.ContainsFunc(tokensOf(asked.Header, asked.parsed().RequestURI(), asked.Body), func(word string) bool {
		isNumber := strings.Trim(word, "0123456789") == "" // a small ID may be anywhere by chance
		return slices.Contains(told, word) && (!known[word] || isNumber)
	})
}
