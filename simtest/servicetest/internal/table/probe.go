package table

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/judge"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/player"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/scene"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/traffic"
)

// probe is one run without faults.
type probe struct {
	variation
	scene scene.Scene
	*observed.Observation
	// refusals has those of its world. listRefusals is set only during the run, since it keeps the
	// memory of all programs alive.
	refusals     []string
	listRefusals func() []string
}

// failure returns the error for a problem of the run. What the simulation has refused comes first,
// and takes the place of the conclusion, which would blame the program.
func (p *probe) failure(problem error, conclusion string) error {
	if len(p.refusals) == 0 {
		return invalid(fmt.Errorf("%w%s", problem, conclusion))
	}
	return fmt.Errorf("%w: not simulated: %s.\nAfter that, %w", simtest.ErrInvalid, strings.Join(p.refusals, ".\n"), problem)
}

func (p *probe) options(t *Table, run *crashtable.Run) player.Options {
	until := player.FixedWait{Times: player.Patience + 1 + time.Duration(p.lingers)}
	options := player.Options{
		Until: until, Pace: t.paceOf(p.scene), Slower: p.slower, Gap: p.numbers, UsualReplies: p.usualReplies, Records: p.records,
		Done: func(seen *observed.Observation) {
			p.Observation = seen
			if seen.Unreadable != nil {
				run.Refuse(fmt.Errorf("servicetest: %w", seen.Unreadable))
			}
		},
	}
	options.Files = t.files
	options.Omits = t.omitted.has
	options.Records.Before = p.records.Before || p.axis == outcome.Plain
	options.Records.RaceStates = p.axis == outcome.Plain && p.scene.References.Overlap != nil
	if p.goesOn { // as early as any other run, before a cache that this order leaves stale expires
		options.Until = player.FixedWait{Times: 1}
		options.GoOn = func(*observed.Observation) player.Until { return until }
	}
	if p.sleepsOut {
		options.Pace = player.Pace{MaxWait: t.maxWait, MaySleep: player.MaxSleep}
	}
	if p.waits > 0 {
		options.Pace.Work = nil
		options.Pace.FurtherWork = p.waits
	}
	options.Pace.Idles = time.Duration(p.idles) * t.workload.App.Recovery
	switch p.start {
	case crashtable.Saving:
		options.Saves = t.saved
	case crashtable.Resumed:
		options.Resumes = t.saved
	}
	return options
}

// filter replaces the records of each of its states.
func (p *probe) filter(kept func([]state.Record) []state.Record) {
	p.edit(func(listing *outcome.Listing) { listing.Records = kept(listing.Records) })
}

// edit changes each of its states.
func (p *probe) edit(change func(*outcome.Listing)) {
	change(&p.Before)
	change(&p.State)
	for steps, listing := range p.Between {
		change(&listing)
		p.Between[steps] = listing
	}
}

func (l *learner) probeOnce(s scene.Scene, v variation) (*probe, error) {
	p := &probe{variation: v, scene: s, Observation: &observed.Observation{}}
	if p.start != crashtable.Saving && l.saved != nil && !l.startsFresh && s.Versions == nil {
		p.start = crashtable.Resumed
	}
	l.played++
	l.probe = p
	defer func() { l.probe = nil }()
	err := l.play(v.Variation)
	if p.listRefusals != nil {
		p.refusals = p.listRefusals()
		p.listRefusals = nil
	}
	return p, err
}

// probeAll plays a scene in several variations, and returns the probes that have ended with the
// same answers as the first. A request may name an ID or a time that a variation has changed.
func (l *learner) probeAll(s scene.Scene, variations []variation, known ...*probe) ([]*probe, error) {
	probes := known
	for _, v := range variations {
		p, err := l.probeOnce(s, v)
		if err == nil && s.Versions == nil { // in a deploy, that is the outcome of its scene
			err = p.startError()
		}
		if err != nil {
			return nil, err
		}
		l.noteHang(p)
		isPlain := len(probes) == 0
		switch {
		case isPlain && !p.IsComplete():
			return nil, nil
		case isPlain && l.refusal(p) != nil:
			return []*probe{p}, nil
		case isPlain, p.IsComplete() && p.Flow == nil && p.HasAnswersOf(probes[0].Observation):
			probes = append(probes, p)
		default:
			l.discarded = append(l.discarded, p)
		}
	}
	return probes, nil
}

// noteHang keeps a run in which a request gets no answer from passing for correct.
func (l *learner) noteHang(p *probe) {
	if p.Hang == nil || p.scene.Versions != nil {
		return
	}
	l.Library.Hangs.Add(p.scene.References.AnyOf, p.Observation, p.course())
	line := fmt.Sprintf("not checked: whether %s ever gets an answer. In a run without faults it gets none within %v, but waits for no lock",
		p.Hang.Requests[0], traffic.Timeout(l.test.App.Recovery))
	if !p.IsStuck() && !slices.Contains(l.lines, line) {
		l.note(line)
	}
}

// course says in which order the requests were sent.
func (p *probe) course() string {
	if p.Race != nil && len(p.Holds) > 0 {
		return fmt.Sprintf("in which %s arrives just before %s of %s", p.Race.Rival.Name, p.Holds[0].Point, p.Race.Held.Name)
	}
	names := map[int]string{}
	for _, s := range p.Steps {
		for _, sent := range s.Copies {
			names[sent.Number] = s.Name
		}
	}
	var order []string
	for _, number := range slices.Sorted(maps.Keys(names)) {
		order = append(order, names[number])
	}
	return "of " + cmp.Or(strings.Join(order, ", then "), "the flow")
}

func (p *probe) startError() error {
	switch {
	case p.Setup != nil && p.numbers != player.GapAtStart:
		return p.failure(fmt.Errorf("Service.Setup fails without any fault: %w%s", p.Setup.Err, p.Setup.Clues), "")
	case p.Stage != nil:
		return p.failure(fmt.Errorf("without any fault, %w", p.stageError()), "")
	}
	return nil
}

func (p *probe) stageError() error {
	what := judge.DifferenceOf(p.Stage).Line
	if p.Stage.Text == "" {
		return errors.New(what)
	}
	return fmt.Errorf("%s: %s", what, strings.TrimSpace(p.Stage.Text))
}

// refusal returns nil if some request was accepted, or has got a status of Service.Final.
func (l *learner) refusal(p *probe) error {
	sent := slices.DeleteFunc(slices.Concat(p.Steps, p.Reads), func(s observed.Step) bool { return !s.IsSent() })
	isAnswered := func(s observed.Step) bool {
		return s.Answer.IsAccepted || slices.Contains(l.test.App.Final, s.Copies[0].Status)
	}
	if len(sent) == 0 || slices.ContainsFunc(sent, isAnswered) {
		return nil
	}
	first := slices.MinFunc(sent, func(a, b observed.Step) int { return a.Copies[0].Number - b.Copies[0].Number })
	if limit := l.sizeLimit(p); limit != "" {
		return fmt.Errorf("%w: no request is accepted even without a fault. %s", simtest.ErrNothingHappens, limit)
	}
	if p.IsStuck() {
		return fmt.Errorf("%w: %s never gets an answer, even without a fault:\n%s", simtest.ErrNothingHappens, p.Hang.Requests[0], strings.Join(p.Hang.Waits, "\n"))
	}
	return fmt.Errorf("%w: no request is accepted even without a fault. The last answer to %s: %s\n"+
		"If that is the right answer, list its status in Service.Final", simtest.ErrNothingHappens, first.Name, first.Copies[0].Error)
}

// largeAnswer tells a download from a stream of events.
const largeAnswer = 1 << 20

// sizeLimit explains why the client has timed out in the middle of a large answer, or returns "".
func (l *learner) sizeLimit(p *probe) string {
	for _, s := range slices.Concat(p.Steps, p.Reads) {
		if errors.Is(s.Reply.Cut, context.DeadlineExceeded) && len(s.Reply.Body) >= largeAnswer {
			const format = "The answer to %s has reached the limit of its size, at %.1f MB. After 1,000 writes in a row, each takes 10 ms of " +
				"virtual time, and the client's timeout is %v. Raise Service.Recovery, since that timeout is half of it, or request less data"
			return fmt.Sprintf(format, s.Name, float64(len(s.Reply.Body))/1e6, traffic.Timeout(l.test.App.Recovery))
		}
	}
	return ""
}

// referenceOf takes at least the plain probe.
func referenceOf(id scene.ID, probes []*probe) *judge.Reference {
	r := &judge.Reference{ID: id, Plain: probes[0].Observation}
	for _, p := range probes {
		r.Samples = append(r.Samples, outcome.Sample{Listing: p.State, Axis: p.axis})
		told := p.State
		told.Records = judge.RepliesOf(p.Observation)
		r.Told = append(r.Told, outcome.Sample{Listing: told, Axis: p.axis})
	}
	return r
}
