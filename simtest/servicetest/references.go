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
	"github.com/fencepost-sim/fencepost/internal/core/window"
)

// order is one in which the work may be done, one piece after the other.
type order struct {
	// requests has the indexes of Service.Requests, unless it is the order of a race.
	requests []int
	// rival is that of the race's script, or 0.
	rival int
	// probes begins with the plain one.
	probes []*probe
}

// reference is what one order leaves.
type reference struct {
	outcome.Reference
	order
	before *outcome.Snapshot
	// between is probe.between.
	between map[int]*outcome.Snapshot
	// released is set if an approval names no cause.
	released released.Snapshot
}

type references struct {
	form *outcome.Form
	all  []reference
	// masks is set if an approval names no cause.
	masks *released.Masks
	cache cacheReference
	// acceptsRepeat has, for each step, whether a second copy is accepted too.
	acceptsRepeat []bool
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
	if service.DeployedFrom != "" {
		var err error
		if a.from, err = service.oldRevision(); err != nil {
			return invalid(fmt.Errorf("Service.DeployedFrom: %w", err))
		}
	}
	slow, err := a.survey(service.Recovery, play)
	if err != nil {
		return err
	}
	if len(slow) > 0 && slow[0].refusal != nil {
		a.references = a.referencesOf([]order{{probes: slow}})
		a.references.refusal = slow[0].refusal
		return nil
	}
	if len(slow) > 0 {
		a.outline = slow[0].outline
	}
	if len(slow) > 0 && service.Flow != nil {
		if err := a.learnMaxWait(slow[0], service.Recovery, play); err != nil {
			return err
		}
	}
	r, err := a.learnAtPace(service, play)
	if err == nil && len(slow) > 0 && len(r.all) > 0 && (service.Flow != nil || r.all[0].probes[0].hasJumped) && !r.has(slow[0].after) {
		a.outline.isSlow = true
		r, err = a.learnAtPace(service, play)
	}
	if err != nil {
		return err
	}
	r.describe(service, a.outline)
	r.report = append(r.report, service.otherVersions()...)
	if service.SetupOnce && len(r.all) > 0 {
		r.report = append(r.report, a.learnFirstStart(r, play))
	}
	if !service.SendsOnce {
		r.acceptsRepeat, err = a.probeRepeats(play)
	}
	if err = cmp.Or(err, a.learnReleased(r, play), a.learnCache(r, service, play), a.learnDeploys(r, service, play)); err == nil {
		a.references = r
	}
	return err
}

// learnAtPace plays each sequential order.
func (a *application) learnAtPace(service Service, play crashtable.Player) (*references, error) {
	var all []order
	variations := allVariations(service.roles())
	variations[0].notesBetween = true // see usualState
	for _, requests := range orders(len(service.Requests)) {
		probes, err := a.probeAll(script{ops: each(requests, afterLast)}, variations, play)
		if err != nil {
			return nil, err
		}
		if len(probes) > 0 {
			variations = fewVariations
			all = append(all, order{requests: requests, probes: probes})
		}
	}
	for _, r := range a.outline.races(service.Flow != nil) {
		ofRace, err := a.probeRace(r, play)
		if err != nil {
			return nil, err
		}
		for _, probes := range ofRace {
			all = append(all, order{rival: r.rival, probes: probes})
		}
	}
	return a.referencesOf(all), nil
}

func (a *application) referencesOf(orders []order) *references {
	var samples [][]outcome.Sample
	for _, o := range orders {
		samples = append(samples, samplesOf(o.probes))
	}
	r := &references{}
	var learned []outcome.Reference
	r.form, learned = outcome.Learn(samples, &a.approvals.Ignored)
	for i, o := range orders {
		o.probes = o.probes[:1:1]
		between := map[int]*outcome.Snapshot{}
		for steps, listing := range o.probes[0].between {
			between[steps] = r.form.Apply(listing)
		}
		r.all = append(r.all, reference{Reference: learned[i], order: o, before: r.form.Apply(o.probes[0].before), between: between})
	}
	return r
}

// has reports whether the usual order can leave a state.
func (r *references) has(listing outcome.Listing) bool {
	got := r.form.Apply(listing)
	return slices.ContainsFunc(r.all[0].Ends, func(end *outcome.Snapshot) bool { return len(r.form.Compare(nil, end, got)) == 0 })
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

func (a *application) learnReleased(r *references, play crashtable.Player) error {
	if !a.approvals.HasBroad() {
		return nil
	}
	r.masks = released.NewMasks(a.approvals.Ignored.Names())
	for _, want := range r.all {
		if want.rival > 0 {
			continue
		}
		probes, err := a.probeAll(want.probes[0].script, releasedVariations, play, want.probes[0])
		if err != nil {
			return err
		}
		var states [][]state.Record
		for _, p := range probes {
			states = append(states, p.after.Records)
		}
		r.masks.Learn(states)
	}
	for i, want := range r.all {
		r.all[i].released = r.masks.Apply(want.probes[0].after.Records)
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

func (r *references) describe(service Service, o outline) {
	if len(r.all) == 0 {
		return
	}
	first, names := r.all[0], namesOf(service.Requests)
	plain := first.probes[0]
	done := r.form.Describe(first.before, first.Ends[0])
	r.report = []string{"without a fault:"}
	for _, line := range done {
		r.report = append(r.report, "  "+line)
	}
	for _, name := range names {
		isFinal := func(status int) bool { return slices.Contains(done, fmt.Sprint(name, " is refused with ", status)) }
		if !slices.Contains(done, name+" "+accepted) && !slices.ContainsFunc(service.Final, isFinal) {
			r.warnings = []string{name + " is not accepted even without a fault; the timeline of the plan \"scene in-order\" shows its answers"}
		}
	}
	if len(done) <= max(len(names), len(o.steps)) && len(r.warnings) == 0 {
		remedy := "Service.Effects can count it"
		if service.Flow != nil {
			remedy = "let the flow read it back, and assert it"
		}
		r.warnings = []string{"the requests leave nothing lasting in a store, and call no outside host, so lost work would not show; " + remedy}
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
	switch {
	case o.isSlow:
		r.report = append(r.report, "the runs are slow, since they end otherwise if they skip their idle time")
	case plain.hasJumped:
		r.report = append(r.report, "not checked: the polls of long idle stretches, apart from those around work. The runs skip that time")
	}
	if o.maxWait > 0 {
		r.report = append(r.report, fmt.Sprintf("the client waits at most %v for a recovery, since the flow ends otherwise if it waits for long", o.maxWait))
	}
	if slices.ContainsFunc(o.steps, func(s stepOutline) bool { return touchedBy(s.handling, s.background).has(window.Files) }) {
		r.report = append(r.report, "not checked: races between two operations on files, such as statements of SQLite. Only calls to outside hosts are held")
	}
	r.describeOrders(names, o)
}

// describeOrders says how the other orders end. They count as correct, so only a reader can find a
// bug in one.
func (r *references) describeOrders(names []string, o outline) {
	var told []string
	for _, want := range r.all[1:] {
		usual := r.all[slices.IndexFunc(r.all, func(other reference) bool { return other.rival == want.rival })]
		other := r.form.Compare(usual.before, usual.Ends[0], want.Ends[0])
		if len(other) == 0 || slices.Contains(told, other.Line()) {
			continue
		}
		told = append(told, other.Line())
		when := "after " + want.sequence(names)
		if want.rival > 0 {
			when = fmt.Sprintf("if %s comes before the work of %s", o.steps[want.rival].name, o.steps[want.rival-1].name)
		}
		r.report = append(r.report, fmt.Sprintf("the order matters: %s, %s", when, other.Headline()))
	}
}

func (r *references) list(title string, names []string) {
	if len(names) > 0 {
		r.report = append(r.report, title+": "+strings.Join(names, ", "))
	}
}

func (r reference) sequence(names []string) string {
	var ordered []string
	for _, i := range r.requests {
		ordered = append(ordered, names[i])
	}
	return strings.Join(ordered, " and then ")
}

// compare returns the smallest difference from the orders that a run may have had. It reports false
// if none of them has a reference.
func (r *references) compare(got *outcome.Snapshot, possible func(order) bool) (nearest outcome.Outcome, ok bool) {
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
func (r *references) compareAsReleased(got outcome.Listing, possible func(order) bool) (nearest []released.Difference) {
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
