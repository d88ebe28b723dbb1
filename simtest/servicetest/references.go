package servicetest

// What the runs without faults leave, with which all others are compared.

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/crashtable"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/outcome/released"
	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// reference is that of one order of the requests.
type reference struct {
	outcome.Reference
	order  []int
	before *outcome.Snapshot
	// released is set if an approval names no cause.
	released released.Snapshot
}

type references struct {
	form *outcome.Form
	all  []reference
	// masks is set if an approval names no cause.
	masks *released.Masks
	cache cacheReference
	// report describes them, and warnings say why a pass would mean little.
	report, warnings []string
	// refusal says that no request is accepted.
	refusal error
}

// learn implements crashtable.Subject.Learn.
func (a *application) learn(service Service, play crashtable.Player) error {
	if a.references != nil {
		return nil
	}
	if err := a.addLines(service); err != nil {
		return invalid(err)
	}
	r := &references{}
	var samples [][]outcome.Sample
	var plain []*probe
	variations := allVariations(service.roles())
	for _, order := range orders(len(service.Requests)) {
		probes, err := a.probeAll(each(order, afterLast), variations, play)
		if err != nil {
			return err
		}
		if len(probes) == 0 {
			continue
		}
		variations = fewVariations
		plain = append(plain, probes[0])
		samples = append(samples, samplesOf(probes))
		r.all = append(r.all, reference{order: order})
		if plain[0].refusal != nil {
			r.refusal = plain[0].refusal
			break
		}
	}
	var learned []outcome.Reference
	r.form, learned = outcome.Learn(samples, &a.approvals.Ignored)
	for i := range r.all {
		r.all[i].Reference = learned[i]
		r.all[i].before = r.form.Apply(plain[i].before)
	}
	if len(plain) > 0 {
		r.describe(plain[0], namesOf(service.Requests))
	}
	if r.refusal == nil {
		if err := cmp.Or(a.learnReleased(r, plain, play), a.learnCache(r, service, play)); err != nil {
			return err
		}
	}
	a.references = r
	return nil
}

func (a *application) addLines(service Service) error {
	var problems []error
	add := func(verb string, entries []string) {
		for _, entry := range entries {
			problems = append(problems, a.approvals.Add(verb, entry))
		}
	}
	add(outcome.Ignore, service.Ignore)
	add(outcome.Approve, service.Approved)
	add(outcome.Know, service.Known)
	return errors.Join(problems...)
}

func samplesOf(probes []*probe) (samples []outcome.Sample) {
	for _, p := range probes {
		samples = append(samples, outcome.Sample{Listing: p.after, Axis: p.axis})
	}
	return samples
}

// learnReleased takes the plain probe of each reference.
func (a *application) learnReleased(r *references, plain []*probe, play crashtable.Player) error {
	if !a.approvals.HasBroad() {
		return nil
	}
	r.masks = released.NewMasks(a.approvals.Ignored.Names())
	for _, first := range plain {
		probes, err := a.probeAll(first.ops, releasedVariations, play, first)
		if err != nil {
			return err
		}
		var states [][]state.Record
		for _, p := range probes {
			states = append(states, p.after.Records)
		}
		r.masks.Learn(states)
	}
	for i := range r.all {
		r.all[i].released = r.masks.Apply(plain[i].after.Records)
	}
	return nil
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

func (r *references) describe(plain *probe, names []string) {
	first := r.all[0]
	done := r.form.Describe(first.before, first.Ends[0])
	r.report = []string{"without a fault:"}
	for _, line := range done {
		r.report = append(r.report, "  "+line)
	}
	for _, name := range names {
		if !slices.Contains(done, name+" "+accepted) {
			r.warnings = []string{name + " is not accepted even without a fault; the timeline of the plan \"scene in-order\" shows its answers"}
		}
	}
	if len(done) <= len(names) && len(r.warnings) == 0 {
		r.warnings = []string{"the requests leave nothing lasting in a store, and call no outside host, so lost work would not show; Service.Effects can count it"}
	}
	r.warnings = append(r.warnings, plain.warnings...)
	for _, warning := range r.warnings {
		r.report = append(r.report, "  but "+warning)
	}
	ids, times, unchecked := r.form.Normalized()
	r.list("random IDs, compared by what they refer to", ids)
	r.list("times, which may move by the length of a run", times)
	r.list("not checked, since they differ even without a fault", unchecked)
	r.list("not checked, since they cannot be listed", plain.unlisted)
	var told []string
	for _, other := range r.all[1:] {
		if o := r.form.Compare(first.before, first.Ends[0], other.Ends[0]); len(o) > 0 && !slices.Contains(told, o.Line()) {
			told = append(told, o.Line())
			r.report = append(r.report, fmt.Sprintf("the order matters: after %s, %s", other.sequence(names), o.Headline()))
		}
	}
}

func (r *references) list(title string, names []string) {
	if len(names) > 0 {
		r.report = append(r.report, title+": "+strings.Join(names, ", "))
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
func (r *references) compare(got *outcome.Snapshot, possible func(order []int) bool) (nearest outcome.Outcome, ok bool) {
	for _, want := range r.all {
		if !possible(want.order) {
			continue
		}
		for _, end := range want.Ends {
			if o := r.form.Compare(want.before, end, got); !ok || len(o) < len(nearest) {
				nearest = o
				ok = true
			}
		}
	}
	return nearest, ok
}

// compareAsReleased is compare for the approvals that name no cause. It is nil if there are none.
func (r *references) compareAsReleased(got outcome.Listing, possible func(order []int) bool) (nearest []released.Difference) {
	if r.masks == nil {
		return nil
	}
	snapshot, ok := r.masks.Apply(got.Records), false
	for _, want := range r.all {
		if !possible(want.order) {
			continue
		}
		if differences := released.Compare(want.released, snapshot); !ok || len(differences) < len(nearest) {
			nearest = differences
			ok = true
		}
	}
	return nearest
}
