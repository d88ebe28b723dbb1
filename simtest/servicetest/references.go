package servicetest

// The runs without faults, with which all others are compared.

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/crashtable"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// variation is how a run without faults differs from the plain one. A value that it changes is a
// time, a duration, a counter of polls or an ID.
type variation struct {
	seed uint64
	// shift moves the clock of the whole world, and idles is for how many times Recovery its
	// processes run before the requests.
	shift time.Duration
	idles int
	// slower is added to the time that a host takes.
	slower       time.Duration
	skipsNumbers bool
}

var variations = []variation{
	{seed: 1},
	{seed: 2, shift: 97_300 * time.Millisecond, idles: 1, slower: 23 * time.Millisecond},
	{seed: 3, shift: 211_700 * time.Millisecond, idles: 3, slower: 59 * time.Millisecond},
	{seed: 4, skipsNumbers: true},
}

// probe is one run that sends each request once.
type probe struct {
	variation
	order []int
	// before is the state when the first request is sent, and after the one at the end. It is nil
	// if a violation has ended the run.
	before, after []state.Record
	setupErr      error
}

type reference struct {
	order    []int
	snapshot outcome.Snapshot
}

type references struct {
	masks *outcome.Masks
	all   []reference
	// report describes them, and warning says why a pass would mean little.
	report  []string
	warning string
}

// learn implements crashtable.Subject.Learn.
func (a *application) learn(service Service, play crashtable.Player) error {
	if a.references != nil {
		return nil
	}
	var problems []error
	for _, name := range service.Ignore {
		problems = append(problems, a.approvals.Ignore(name))
	}
	for _, line := range service.Approved {
		problems = append(problems, a.approvals.Approve(line))
	}
	if err := errors.Join(problems...); err != nil {
		return invalid(err)
	}
	r := &references{masks: outcome.NewMasks(a.approvals.Ignored)}
	var plain []*probe
	for _, order := range orders(len(service.Requests)) {
		p, err := a.learnOrder(order, r.masks, play)
		if err != nil {
			return err
		}
		if p.after != nil {
			plain = append(plain, p)
		}
	}
	for _, p := range plain {
		r.all = append(r.all, reference{p.order, r.masks.Apply(p.after)})
	}
	if len(plain) > 0 {
		r.describe(r.masks.Apply(plain[0].before), namesOf(service.Requests))
	}
	a.references = r
	return nil
}

// learnOrder returns the plain run.
func (a *application) learnOrder(order []int, masks *outcome.Masks, play crashtable.Player) (plain *probe, err error) {
	defer func() { a.probe = nil }()
	var states [][]state.Record
	for _, v := range variations {
		p := &probe{variation: v, order: order}
		a.probe = p
		if err := play(v.seed, v.shift); err != nil {
			return nil, err
		}
		if p.setupErr != nil {
			return nil, invalid(fmt.Errorf("Service.Setup fails without any fault: %w", p.setupErr))
		}
		if plain == nil {
			plain = p
		}
		// A request may name an ID or a time that the variation has changed.
		if p.after != nil && answersOf(p.after) == answersOf(plain.after) {
			states = append(states, p.after)
		}
	}
	masks.Learn(states)
	return plain, nil
}

func answersOf(records []state.Record) (text string) {
	for _, r := range records {
		if r.Kind == state.Answer {
			text += r.Fields[outcome.AnswerField]
		}
	}
	return text
}

// orders lists the permutations of so many requests, the given order first.
func orders(count int) [][]int {
	all := [][]int{nil}
	for next := range count {
		var longer [][]int
		for _, order := range all {
			for at := len(order); at >= 0; at-- {
				longer = append(longer, slices.Insert(slices.Clone(order), at, next))
			}
		}
		all = longer
	}
	return all
}

func (r *references) describe(before outcome.Snapshot, names []string) {
	first := r.all[0]
	done := outcome.Describe(before, first.snapshot)
	r.report = []string{"without a fault:"}
	for _, line := range done {
		r.report = append(r.report, "  "+line)
	}
	for _, name := range names {
		if !slices.Contains(done, name+" "+accepted) {
			r.warning = name + " is not accepted even without a fault; the timeline of the plan \"scene in-order\" shows its answers"
		}
	}
	if len(done) <= len(names) && r.warning == "" {
		r.warning = "the requests leave nothing lasting in a store, and call no outside host, so lost work would not show; Service.Effects can count it"
	}
	if r.warning != "" {
		r.report = append(r.report, "  but "+r.warning)
	}
	if masked := r.masks.Names(); len(masked) > 0 {
		r.report = append(r.report, "masked, since they differ between runs: "+strings.Join(masked, ", "))
	}
	if growing := r.masks.Growing(); len(growing) > 0 {
		r.report = append(r.report, "not checked, since they grow as time passes: "+strings.Join(growing, ", "))
	}
	var told []string
	for _, other := range r.all[1:] {
		if o := outcome.Compare(first.snapshot, other.snapshot); len(o) > 0 && !slices.Contains(told, o.Line()) {
			told = append(told, o.Line())
			r.report = append(r.report, fmt.Sprintf("the order matters: after %s, %s", other.sequence(names), o))
		}
	}
}

func (r reference) sequence(names []string) string {
	var ordered []string
	for _, i := range r.order {
		ordered = append(ordered, names[i])
	}
	return strings.Join(ordered, " and then ")
}

// compare returns the smallest difference from the orders that a run may have had. It reports false
// if none of them has a reference.
func (r *references) compare(got outcome.Snapshot, possible func(order []int) bool) (nearest outcome.Outcome, ok bool) {
	for _, want := range r.all {
		if !possible(want.order) {
			continue
		}
		if o := outcome.Compare(want.snapshot, got); !ok || len(o) < len(nearest) {
			nearest = o
			ok = true
		}
	}
	return nearest, ok
}
