package outline

import (
	"fmt"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/window"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
)

// Race is between two pieces of work that conflict. Held is sent first, and Rival overtakes it.
type Race struct {
	Held, Rival Step
	// WithHandling and WithBackground have the objects over which the rival meets those calls.
	WithHandling, WithBackground Touched
	// NeedsAnswer says that the rival uses the other's answer, so no client could send both at
	// once.
	NeedsAnswer bool
	// IsWebhook says that the rival can come as soon as an outside host has issued an ID.
	IsWebhook bool
	// IsTried says that the later request may need the earlier one's answer, which a run must show.
	IsTried bool
	// Meetings lists the ways to bring the two together, the best one first.
	Meetings []Meeting
}

// Meeting says what becomes of the requests between the two of a race.
type Meeting int

// The meetings.
const (
	// AsNeighbours has no step between them, and sends the reads.
	AsNeighbours Meeting = iota
	// AtLater sends the steps between them first, and none of the reads.
	AtLater
	// AtEarlier sends nothing that is between them.
	AtEarlier
)

// InOrder returns the two requests as the flow makes them.
func (r Race) InOrder() (earlier, later Step) {
	if r.Rival.Place.Before(r.Held.Place) {
		return r.Rival, r.Held
	}
	return r.Held, r.Rival
}

func (r Race) String() string { return RaceName(r.Held.Step, r.Rival.Step) }

// RaceName stands for a race in the list of what is not checked.
func RaceName(held, rival observed.Step) string { return rival.Name + " during " + held.Name }

func (r Race) conflicts() bool { return len(r.WithHandling)+len(r.WithBackground) > 0 }

func raceOf(held, rival Step, needsAnswer bool) Race {
	r := Race{Held: held, Rival: rival, NeedsAnswer: needsAnswer}
	r.WithBackground = TouchedBy(held.Background).Conflicts(TouchedBy(rival.Handling))
	if !needsAnswer {
		r.WithHandling = TouchedBy(held.Handling).Conflicts(TouchedBy(rival.Handling, rival.Background))
		delete(r.WithHandling, window.Files) // no hold comes before its first read
	}
	return r
}

// Rereads reports whether the flow sends the later request once more after the race. A read that
// has overlapped a step may have cached the old data, which only the next read shows.
func (r Race) Rereads() bool {
	earlier, later := r.InOrder()
	return later.Place.IsRead() && !earlier.Place.IsRead()
}

// GoesOnAfter reports whether the flow has a request left after a race.
func (o Outline) GoesOnAfter(r Race) bool {
	_, later := r.InOrder()
	all := o.requests()
	return r.Rereads() || later.Place.Before(all[len(all)-1].Place)
}

// Races lists those in which a step overtakes the one before it. The steps of a flow may depend on
// each other. Kept plans rely on this list and on its references, so other races are FurtherRaces.
func (o Outline) Races(ofFlow bool) (all []Race) {
	for rival := 1; rival < len(o.Steps); rival++ {
		r := raceOf(o.Steps[rival-1], o.Steps[rival], ofFlow && o.needsAnswer(rival))
		r.Meetings = []Meeting{AsNeighbours}
		if r.conflicts() && !o.SleepsAfter(rival) {
			all = append(all, r)
		}
	}
	return all
}

// AddWaiting notes a step that a run has shown to need the answer to the step before it.
func (o *Outline) AddWaiting(step history.Place) { o.waiting = append(o.waiting, step) }

// needsAnswer reports whether a step may use something that only the answer to the one before has
// told the client.
func (o Outline) needsAnswer(index int) bool {
	if slices.Contains(o.waiting, o.Steps[index].Place) {
		return true
	}
	known := map[string]bool{}
	tokensOf := func(header map[string][]string, texts ...string) []string {
		return strings.FieldsFunc(fmt.Sprint(header, texts), func(r rune) bool { return !isAlphanumeric(r) })
	}
	learn := func(tokens []string) {
		for _, word := range tokens {
			known[word] = true
		}
	}
	for i, s := range o.Steps[:index] {
		learn(tokensOf(s.Request.Header, s.Request.URL, s.Request.Body))
		if i < index-1 {
			learn(tokensOf(s.Reply.Header, s.Reply.Body))
		}
	}
	last, asked := o.Steps[index-1].Reply, o.Steps[index].Request
	told := tokensOf(nil, slices.Concat([]string{last.Body}, last.Header["Location"], last.Header["Set-Cookie"])...)
	isAsked := map[string]bool{}
	for _, word := range tokensOf(asked.Header, asked.Target, asked.Body) {
		isAsked[word] = true
	}
	return slices.ContainsFunc(told, func(word string) bool {
		isNumber := strings.Trim(word, "0123456789") == "" // a small ID may be anywhere by chance
		return isAsked[word] && (!known[word] || isNumber)
	})
}
