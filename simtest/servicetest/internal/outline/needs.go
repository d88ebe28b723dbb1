package outline

// Which request of a flow uses which answer. Only the texts show that, so a value that occurs in
// both by chance counts as used.

import (
	"fmt"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
)

// value is a word, an ID, a time or a number.
type value struct {
	text string
	// after is the word before a number. The 1 in /users/1 says nothing about /orders/1.
	after string
}

func isNumber(text string) bool { return strings.Trim(text, "0123456789") == "" }

func askedIn(r observed.Request) []string {
	return valuesIn(fmt.Sprintln(r.Target, r.Body, r.Header))
}

// valuesOf takes the numbers that may stand for several things.
func valuesOf(r observed.Request, ambiguous map[string]bool) (all []value) {
	last := ""
	for _, text := range askedIn(r) {
		v := value{text: text}
		if ambiguous[text] {
			v.after = last
		}
		all = append(all, v)
		last = text
	}
	return all
}

// dependencies has, for each request of a flow, the values that it takes from each earlier answer.
type dependencies map[[2]history.Place][]string

// dependencies prefers those of the renumbered run. In a plain run every first row has the ID 1, so
// an answer that merely repeats an ID looks like one that tells a new one.
func (o Outline) dependencies() dependencies {
	requests := o.requests()
	numbers := map[string]bool{}
	for _, s := range requests {
		for _, text := range askedIn(s.Request) {
			numbers[text] = isNumber(text)
		}
	}
	plain := dependenciesOf(requests, numbers)
	if len(o.renumbered) != len(requests) {
		return plain
	}
	d := dependenciesOf(o.renumbered, numbers)
	for pair := range d {
		if values := plain[pair]; values != nil { // those are the ones that hostReplies has
			d[pair] = values
		}
	}
	return d
}

// AddRenumbered takes a run of the same flow in which each sequence has numbers of its own.
func (o *Outline) AddRenumbered(run *observed.Observation) {
	o.renumbered = Of(run, 0).requests()
}

func dependenciesOf(requests []Step, ambiguous map[string]bool) dependencies {
	used := make([][]value, len(requests))
	isAsked := map[string]bool{}
	for i, s := range requests {
		used[i] = valuesOf(s.Request, ambiguous)
		for _, v := range used[i] {
			isAsked[v.text] = true
		}
	}
	d := dependencies{}
	known := map[value]bool{}
	for i, teller := range requests {
		for _, v := range used[i] {
			known[v] = true
		}
		told := map[string]bool{}
		for _, word := range wordsOf(observed.ContentOf(teller.Reply)) {
			if isAsked[word] { // a large answer has millions of others
				told[word] = true
			}
		}
		for k := i + 1; k < len(requests); k++ {
			pair := [2]history.Place{requests[k].Place, teller.Place}
			for _, v := range used[k] {
				if told[v.text] && !known[v] {
					d[pair] = append(d[pair], v.text)
				}
			}
		}
		for word := range told {
			known[value{text: word}] = true
		}
	}
	return d
}

// needs reports whether a request uses some of the answers, other than for the given values.
func (d dependencies) needs(user Step, tellers []Step, given []string) bool {
	return slices.ContainsFunc(tellers, func(teller Step) bool {
		return slices.ContainsFunc(d[[2]history.Place{user.Place, teller.Place}], func(text string) bool { return !slices.Contains(given, text) })
	})
}
