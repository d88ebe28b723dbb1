package table

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/fencepost-sim/fencepost/internal/backend/sqlite"
	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/judge"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/origin"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/outline"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/player"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/rows"
)

// learner plays the runs without faults, and fills its table with what they show.
type learner struct {
	*Table
	report
	test   Test
	play   crashtable.Player
	played int
	// startsFresh keeps its runs from beginning with the saved stores.
	startsFresh bool
	// orders has each sequential order of today's version: those of all steps, and then those of
	// each race.
	orders []order
	// contested has the runs of a contest so far, so that none is played twice.
	contested []*probe
	// discarded has the runs that have ended otherwise than their plain one.
	discarded []*probe
	// prompt has the scenes of the races that come right after the step before them.
	prompt []rows.Entry
	// checkups has the scenes of that name.
	checkups []rows.Entry
}

// learn implements crashtable.Subject.Learn. A raised dependency can keep a correct program from
// working, so each error names those.
func (l *learner) learn(workload rows.Workload) error {
	if l.entries != nil {
		return nil
	}
	l.learned = learned{Library: judge.Library{Hangs: judge.Hangs{}}, workload: workload, copyRefusals: map[int]bool{}, free: map[string]freedom{}}
	l.further = map[string]*furtherRace{}
	l.unchecked.Versions = slices.Concat(otherVersions(l.test.App), otherSettings(l.test.App), sqlite.Replaced())
	err := l.playReferences()
	l.described = l.report
	l.vacuous = l.withVersions(l.vacuous)
	return l.withVersions(err)
}

func (l *learner) withVersions(err error) error {
	if err == nil || len(l.unchecked.Versions) == 0 {
		return err
	}
	return fmt.Errorf("%w\nIf the application works outside this test, look at its dependencies:\n%s", err, strings.Join(l.unchecked.Versions, "\n"))
}

func (l *learner) playReferences() error {
	if err := l.addLines(); err != nil {
		return invalid(err)
	}
	if err := l.linkRevision(); err != nil {
		return invalid(fmt.Errorf("Service.DeployedFrom: %w", err))
	}
	slow, err := l.surveyWithFiles()
	if err != nil {
		return err
	}
	l.vacuous = l.refusal(slow)
	if l.vacuous != nil {
		l.Library.Form = l.Library.Learn(&l.Approvals.Ignored, referenceOf(rows.InAnyOrder, []*probe{slow}))
		l.entries = l.workload.Entries()
		return nil
	}
	if slow, err = l.learnBeginning(slow); err != nil {
		return err
	}
	if err := l.learnPace(slow); err != nil {
		return err
	}
	if err := l.learnPeriodic(slow); err != nil {
		return err
	}
	if err := l.learnAgreed(); err != nil {
		return err
	}
	if err := l.learnTimed(slow.Observation); err != nil {
		return err
	}
	if err := l.learnCaches(slow.Observation); err != nil {
		return err
	}
	l.describe()
	l.describeClient(slow.Observation)
	l.say(l.unchecked.Versions...)
	if err := l.checkWebhooks(); err != nil {
		return err
	}
	ended, err := l.learnGoingOn()
	l.skipRaces(endsAtRace, ended)
	if err := cmp.Or(err, l.learnRepeats(), l.learnCache()); err != nil {
		return err
	}
	l.learnWork(slow)
	contests, err := l.listContests(slow.Observation)
	if err != nil {
		return err
	}
	deploys, err := l.learnDeploys()
	if err == nil {
		races, tried := l.listFurtherRaces(slow.Observation)
		l.entries = slices.Concat(l.workload.Entries(), l.listOtherOrders(), l.listShortBodies(slow), l.listEnds(slow.Observation),
			races, contests, tried, l.prompt, l.checkups, deploys)
	}
	return err
}

func (l *learner) addLines() error {
	var problems []error
	add := func(verb string, entries []string) {
		for _, entry := range entries {
			problems = append(problems, l.Approvals.Add(verb, entry))
		}
	}
	add(outcome.Ignore, l.test.Ignore)
	add(outcome.Approve, l.test.Approved)
	add(outcome.Know, l.test.Known)
	return errors.Join(problems...)
}

// usual returns the reference of the steps in their own order, or nil.
func (l *learner) usual() *judge.Reference { return l.Library.Usual(rows.InAnyOrder) }

// survey gives each step Recovery for its work, or less if the flow fails then.
func (l *learner) survey() (slow *probe, err error) {
	recovery := l.test.App.Recovery
	for _, waits := range []time.Duration{recovery, recovery / 4, recovery / 16} {
		slow, err = l.probeOnce(l.workload.Paced(nil), survey(waits))
		if err != nil || slow.Flow == nil {
			return slow, cmp.Or(err, slow.startError())
		}
	}
	if errors.Is(slow.Flow.Err, player.ErrSleepsTooLong) {
		return nil, invalid(fmt.Errorf("Service.Flow: %w. Give your programs a shorter period in the test", slow.Flow.Err))
	}
	if limit := l.sizeLimit(slow); limit != "" {
		return nil, invalid(fmt.Errorf("Service.Flow fails without any fault: %w\n%s", slow.Flow.Err, limit))
	}
	return nil, slow.failure(fmt.Errorf("Service.Flow fails without any fault: %w%s", slow.Flow.Err, slow.Flow.Clues),
		"\nIf the flow is right, this is a bug that needs no fault. No table runs until it is gone")
}

// learnPace plays the sequential orders as fast as they still end like the survey.
func (l *learner) learnPace(slow *probe) error {
	if !slow.IsComplete() { // the table's own runs report the violation that has ended it
		return l.learnOrders()
	}
	l.workload.Outline = outline.Of(slow.Observation, l.test.App.Recovery)
	hasFlow := l.test.App.Flow != nil
	if hasFlow {
		if err := l.learnMaxWait(slow); err != nil {
			return err
		}
	}
	if err := l.learnOrders(); err != nil || l.usual() == nil {
		return err
	}
	l.isSlow = (hasFlow || l.usual().Plain.HasJumped) && !l.usual().MayLeave(slow.State)
	if l.isSlow {
		return l.learnOrders()
	}
	return nil
}

// learnMaxWait lets a flow wait for as long as a long outage takes, or even a backoff of that
// length after it, unless the flow then ends otherwise.
func (l *learner) learnMaxWait(slow *probe) error {
	recovery := l.test.App.Recovery
	l.maxWait = slow.waits
	if slow.waits < recovery {
		return nil
	}
	outage := crashtable.LongOutage(recovery)
	once := outage + 2*recovery
	for _, try := range []struct{ waits, maxWait time.Duration }{{once + outage, 0}, {once, once}} {
		v := plain
		v.waits = try.waits
		alike, err := l.probeAll(slow.scene, []variation{v}, slow)
		if err != nil {
			return err
		}
		if len(alike) > 1 {
			l.maxWait = try.maxWait
			break
		}
	}
	return nil
}

// learnRepeats plays each step twice in a row.
func (l *learner) learnRepeats() error {
	if l.test.App.SendsOnce {
		return nil
	}
	l.Library.Again = map[int]history.Reply{}
	withCalls := plain
	withCalls.records.Calls = true
	for step := range l.workload.Outline.Steps {
		id, s := l.workload.Repeat(step)
		probes, err := l.probeAll(s, []variation{withCalls})
		if len(probes) > 0 && l.learnRefusal(probes[0], step) {
			probes, err = l.probeAll(s, []variation{withCalls})
		}
		if err != nil {
			return err
		}
		if len(probes) == 0 {
			continue
		}
		twice := probes[0]
		l.Library.Add(referenceOf(id, probes))
		if reactions := l.workload.Outline.Steps[step].Reactions(twice.Observation, l.test.App.Recovery); len(reactions) > 0 {
			l.checkups = append(l.checkups, l.workload.Checkup(step, reactions))
		}
		if step < len(twice.Steps) && twice.Steps[step].Again != nil {
			l.Library.Again[step] = *twice.Steps[step].Again
			if err := l.learnCountdown(twice, step); err != nil {
				return err
			}
		}
	}
	return nil
}

// learnRefusal reports whether the client has retried the copy of a step in vain, for longer than
// the flow can wait. It will not do so again.
func (l *learner) learnRefusal(twice *probe, step int) bool {
	if !l.cannotWait() || step >= len(twice.Steps) || len(twice.Steps[step].Copies) < 2 {
		return false
	}
	second := twice.Steps[step].Copies[1]
	isInVain := !second.IsAccepted && second.Status != 0 && second.Tries > 1
	l.copyRefusals[step] = isInVain
	return isInVain
}

// cannotWait reports whether a wait of more than Recovery may let something of the flow expire.
func (l *learner) cannotWait() bool { return 0 < l.maxWait && l.maxWait <= l.test.App.Recovery }

func (l *learner) learnWork(slow *probe) {
	if !slow.IsComplete() || l.usual() == nil {
		return
	}
	l.surveyed = slow.Observation
	slow.Expiring = slices.Sorted(maps.Keys(l.omitted.outlives))
	l.learnRenewals(slow.Observation)
	l.learnDeletions(slow.Observation)
	l.Library.Announced = judge.Announced(slow.Observation, slices.Collect(maps.Keys(l.test.App.Replies)))
	l.work = l.workOf(slow.Observation, &l.Library, &l.Approvals.Ignored)
	for _, task := range l.work.Steps {
		l.Library.Logs = append(l.Library.Logs, task.Logs()...)
	}
	l.learnCounts()
	if lists := l.Approvals.Ignored.Earlier(); len(lists) > 0 && l.Approvals.HasLines() {
		l.earlier = sync.OnceValue(func() []view { return l.earlierViews(slow.Observation, lists) })
	}
}

// workOf reads from the survey what each step does, and from the repeats what it does twice.
func (t *Table) workOf(survey *observed.Observation, library *judge.Library, ignored *outcome.Ignored) origin.Work {
	work := origin.WorkOf(survey, t.workload.Outline, library.Form, library.Renewals, ignored)
	work.OfSetup = append(work.OfSetup, t.ofSetup...)
	for step := range work.Steps {
		id, s := t.workload.Repeat(step)
		if twice := library.Usual(id); twice != nil && step < len(twice.Plain.Sent()) {
			work.Steps[step].TwiceEffects = origin.RunOf(twice.Plain, twice.Plain.Calls, s, t.workload.App.Workers()).Steps[step].Effects
			work.Steps[step].Twice = library.Judge(twice.Plain, s.References, judge.Control{}).End
			work.Steps[step].IgnoredCounts = origin.IgnoredCounts(survey.State, twice.Plain.State, library.Form, ignored)
		}
	}
	return work
}

// learnCache learns what the client is told while the caches work.
func (l *learner) learnCache() error {
	if len(l.test.App.Caches) == 0 {
		return nil
	}
	probes, err := l.probeAll(l.workload.WarmCache(), allVariations(l.test.App.Roles()))
	if err != nil || len(probes) == 0 {
		return err
	}
	warm := referenceOf(rows.WithCaches, probes)
	for i, p := range probes {
		warm.Samples[i].Records = p.Replies
	}
	l.Library.Learn(nil, warm)
	return nil
}
