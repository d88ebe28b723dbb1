package servicetest

// The runs without faults. Each varies one thing, to show which values depend on it.

import (
	"fmt"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/crashtable"
	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/internal/core/text/redact"
	"github.com/fencepost-sim/fencepost/simtest"
)

// variation is how a run without faults differs from the plain one.
type variation struct {
	crashtable.Variation
	axis outcome.Axis
	// idles is for how many times Recovery the processes run before the requests.
	idles int
	// slower is added to the time that a host takes.
	slower time.Duration
	// numbers is when the stores' sequences leave a gap.
	numbers gapTime
	// isSurvey marks the slow run that shows the outline.
	isSurvey bool
	// start is Fresh, but for the runs of Service.SetupOnce.
	start crashtable.Start
	// notesBetween fills probe.between.
	notesBetween bool
	// waits is the time between two steps, unless it is 0.
	waits time.Duration
	// usualReplies are those of the same variation without its holds.
	usualReplies []history.Reply
}

type gapTime int

const (
	_ gapTime = iota
	// gapAtStart may keep a Setup from finding the rows that it has made.
	gapAtStart
	gapAtRequests
	releasedGap
)

const firstShift, secondShift = 97_300 * time.Millisecond, 211_700 * time.Millisecond

func varied(axis outcome.Axis, seed, schedule uint64) variation {
	return variation{Variation: crashtable.Variation{Seed: seed, Schedule: schedule}, axis: axis}
}

func (v variation) later(shift time.Duration, idles int, slower time.Duration) variation {
	v.Shift = shift
	v.idles = idles
	v.slower = slower
	return v
}

func (v variation) withGap(at gapTime) variation {
	v.numbers = at
	return v
}

// fewVariations are enough for a workload that is like one which has had them all.
var fewVariations = []variation{
	varied(outcome.Plain, 1, 1),
	varied(outcome.Random, 2, 1).withGap(gapAtRequests),
	varied(outcome.Clock, 1, 1).later(firstShift, 1, 23*time.Millisecond),
}

func allVariations(processes []string) []variation {
	all := append(slices.Clone(fewVariations),
		varied(outcome.Clock, 1, 1).later(secondShift, 3, 59*time.Millisecond),
		varied(outcome.Random, 3, 1),
		varied(outcome.Random, 4, 1).withGap(gapAtStart),
	)
	for schedule := range uint64(3) {
		v := varied(outcome.Schedule, 1, 2+schedule)
		v.ShuffledMaps = processes
		all = append(all, v)
	}
	return all
}

// releasedVariations follow the plain run for package released.
var releasedVariations = []variation{
	varied(outcome.Random, 2, 2).later(firstShift, 1, 23*time.Millisecond),
	varied(outcome.Random, 3, 3).later(secondShift, 3, 59*time.Millisecond),
	varied(outcome.Random, 4, 4).withGap(releasedGap),
}

// probe is one run without faults.
type probe struct {
	variation
	script script

	// before is the state when the first request is sent, and after the one at the end. That has no
	// Records if a violation has ended the run.
	before, after outcome.Listing
	// between has the state at a flow's last request after so many steps.
	between map[int]outcome.Listing
	// replies has what the client was told, if the Service has Caches.
	replies []state.Record
	// refusal is the last error of the first request, unless some request has a final answer.
	refusal           error
	setupErr, flowErr error
	// clues has what led up to either.
	clues string
	// stageErr says that the migration fails, or that a program cannot start.
	stageErr  error
	outline   outline
	hasJumped bool
	// acceptedTwice has the indexes of such steps.
	acceptedTwice []int
	// rivalTakes is for how long a call must be held for the rival of its script.
	rivalTakes time.Duration
	// unlisted and warnings are what the stores say of themselves.
	unlisted, warnings []string
}

// probeAll plays a workload in several variations, and returns the probes that have ended with the
// same answers as the first. A request may name an ID or a time that a variation has changed.
func (a *application) probeAll(s script, variations []variation, play crashtable.Player, known ...*probe) ([]*probe, error) {
	probes := known
	for _, v := range variations {
		p, err := a.probeOnce(s, v, play)
		if err != nil {
			return nil, err
		}
		isPlain := len(probes) == 0
		switch {
		case p.setupErr != nil && v.numbers != gapAtStart && s.deploy == nil:
			return nil, invalid(fmt.Errorf("Service.Setup fails without any fault: %w%s", p.setupErr, p.clues))
		case p.stageErr != nil && s.deploy == nil:
			return nil, invalid(fmt.Errorf("without any fault, %w", p.stageErr))
		case isPlain && p.after.Records == nil:
			return nil, nil
		case isPlain && p.refusal != nil:
			return []*probe{p}, nil
		case isPlain, p.after.Records != nil && p.flowErr == nil && answersOf(p.after) == answersOf(probes[0].after):
			probes = append(probes, p)
		}
	}
	return probes, nil
}

func (a *application) probeOnce(s script, v variation, play crashtable.Player) (*probe, error) {
	defer func() { a.probe = nil }()
	a.probe = &probe{variation: v, script: s, between: map[int]outcome.Listing{}}
	return a.probe, play(v.Variation)
}

func answersOf(listing outcome.Listing) (text string) {
	for _, r := range listing.Records {
		if r.Kind == state.Answer {
			text += r.Get(outcome.AnswerField)
		}
	}
	return text
}

// leaveGap is called at each time at which a variation may want one.
func (d *serviceDriver) leaveGap(now gapTime) {
	if d.probe == nil || d.probe.numbers != now {
		return
	}
	for _, store := range d.stores() {
		switch {
		case now == releasedGap && store.SkipNumbers != nil:
			store.SkipNumbers()
		case now != releasedGap && store.VaryNumbers != nil:
			store.VaryNumbers(int(now))
		}
	}
}

func (d *serviceDriver) beginProbe() {
	if d.probe == nil {
		return
	}
	d.probe.before, _ = d.read() // the reading at the end reports an error
	d.leaveGap(gapAtRequests)
	d.leaveGap(releasedGap)
}

// noteBetween is called before each request of a flow.
func (d *serviceDriver) noteBetween() {
	if d.probe == nil || !d.probe.notesBetween || d.service.Flow == nil {
		return
	}
	if listing, err := d.read(); err == nil {
		d.probe.between[len(d.sentSteps())] = listing
	}
}

// endProbe waits for a fixed time, since it cannot yet tell work from heartbeats.
func (d *serviceDriver) endProbe(now time.Duration) {
	if now < max(d.active, d.flow.heard, d.run.Calm())+(patience+1)*d.recovery {
		return
	}
	p := d.probe
	var err error
	p.after, err = d.read()
	if err != nil {
		d.run.Refuse(fmt.Errorf("servicetest: %w", err))
	}
	if p.after.Records == nil {
		p.after.Records = []state.Record{}
	}
	p.replies = d.replies
	p.hasJumped = d.run.HasJumped()
	p.flowErr = d.flow.failure
	p.acceptedTwice = d.acceptedTwice()
	if p.isSurvey || d.script.rival > 0 {
		p.outline = d.outlineOf()
	}
	if d.script.rival > 0 {
		p.rivalTakes = d.holdFor(d.outline.steps[d.script.rival].lag)
	}
	p.refusal = d.refusal()
	for _, store := range d.stores() {
		if store.Unlisted != nil {
			p.unlisted = append(p.unlisted, store.Unlisted()...)
		}
		if store.Lease == nil {
			continue
		}
		if lease, name := store.Lease(); lease > d.recovery {
			p.warnings = append(p.warnings, fmt.Sprintf("Service.Recovery is %v, but %s is %v, so work that is only late may look lost", d.recovery, name, lease))
		}
	}
	d.judged = true
}

// refusal returns nil if some request was accepted, or has got a status of Service.Final.
func (d *serviceDriver) refusal() error {
	if len(d.requests) == 0 {
		return nil
	}
	for _, r := range d.requests {
		if r.finalAnswer() == accepted || hasStatus(r.deliveries[0].failure, d.service.Final) {
			return nil
		}
	}
	first := d.requests[0]
	return fmt.Errorf("%w: no request is accepted even without a fault. The last answer to %s: %s\n"+
		"If that is the right answer, list its status in Service.Final",
		simtest.ErrNothingHappens, first.Name, redact.Text(fmt.Sprint(first.deliveries[0].failure)))
}
