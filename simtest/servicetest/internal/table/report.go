package table

// What the result says about the references.

import (
	"fmt"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/judge"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
)

// report describes some references.
type report struct {
	lines []string
	// unchecked counts what the lines name as not checked.
	unchecked crashtable.Unchecked
}

func (l *learner) say(lines ...string) { l.lines = append(l.lines, lines...) }

// skip reports a kind of run or of call that the table lacks.
func (l *learner) skip(line string) {
	l.unchecked.Parts++
	l.say(line)
}

// note says something that the result shows without -v too.
func (l *learner) note(line string) {
	l.unchecked.Notes = append(l.unchecked.Notes, line)
	l.say(line)
}

// describeClient says what the test would have to declare about its requests.
func (l *learner) describeClient(survey *observed.Observation) {
	if l.test.App.Flow != nil && len(survey.Bypassed) > 0 {
		l.note("not checked: the flow reaches " + strings.Join(survey.Bypassed, " and ") +
			" without its client, so those calls are not retried, repeated or raced. For gRPC, use package grpcflow")
	}
}

func (l *learner) skipValues(title string, names []string) {
	l.unchecked.Values += len(names)
	l.say(crashtable.ListAll(title, names)...)
}

func (l *learner) skipRaces(title string, names []string) {
	l.unchecked.Races += len(names)
	l.say(crashtable.ListAll(title, names)...)
}

// skipSome is skip for a list, which may be empty.
func (l *learner) skipSome(title string, names []string) {
	l.unchecked.Parts += min(1, len(names))
	l.say(crashtable.ListAll(title, names)...)
}

func (l *learner) list(title string, names []string) {
	const most = crashtable.NamesInLine
	if len(names) > most {
		names = append(names[:most:most], fmt.Sprintf("and %d more", len(names)-most))
	}
	if len(names) > 0 {
		l.say(title + ": " + strings.Join(names, ", "))
	}
}

func (l *learner) describe() {
	usual := l.usual()
	if usual == nil {
		return
	}
	done := usual.Form.Describe(usual.Before, usual.Ends[0])
	l.say("without a fault:")
	for _, line := range done {
		l.say("  " + line)
	}
	// Each answer is a line, and a value that is masked before and after is none.
	l.warnOfWorkload(usual.Plain, len(done) > len(usual.Plain.Steps) || usual.ChangesMaskedValue())
	for _, warning := range l.warnings {
		l.say("  but " + warning)
	}
	ids, times, unchecked := usual.Form.Normalized()
	l.list("random IDs, compared by what they refer to", ids)
	l.list("times, which may move by the length of a run", times)
	l.skipStored("they differ even without a fault", slices.Concat(unchecked, usual.Varying, l.Library.VaryingFields(usual)))
	l.skipStored(unlisted, usual.Plain.Unlisted)
	l.describeOmissions()
	switch {
	case l.isSlow:
		l.say("the runs are slow, since they end otherwise if they skip their idle time")
	case usual.Plain.HasJumped:
		l.skip("not checked: the polls of long idle stretches, apart from those around work. The runs skip that time")
	}
	if l.maxWait > 0 {
		l.say(fmt.Sprintf("the client waits at most %v for a recovery, since the flow ends otherwise if it waits for long", l.maxWait))
	}
	if l.workload.Outline.WritesPlainFiles() {
		l.skip("not checked: races between two operations on files")
	}
	l.describeOrders(&l.Library)
}

// warnOfWorkload takes the plain run, and whether it has changed the state beyond its answers.
func (l *learner) warnOfWorkload(run *observed.Observation, hasWorked bool) {
	app := l.test.App
	for _, s := range run.Steps[:len(app.Requests)] {
		if !s.Answer.IsAccepted && !slices.Contains(app.Final, s.Answer.Refusal) {
			l.warnings = []string{s.Name + " is not accepted even without a fault; the timeline of the plan \"scene in-order\" shows its answers"}
		}
	}
	if !hasWorked && len(l.warnings) == 0 {
		remedy := "Service.Effects can count it"
		if app.Flow != nil {
			remedy = "the flow has to read it back, and assert it"
		}
		l.warnings = []string{"the requests leave nothing lasting in a store, and call no outside host, so lost work would not show in the state; " + remedy}
	}
	for _, lease := range run.Leases {
		if lease.Length > app.Recovery {
			l.warnings = append(l.warnings, fmt.Sprintf("Service.Recovery is %v, but %s is %v, so work that is only late may look lost",
				app.Recovery, lease.Name, lease.Length))
		}
	}
}

// describeOrders says how the other orders end. They count as correct, so only a reader can find a
// bug in one.
func (l *learner) describeOrders(library *judge.Library) {
	var told []string
	for _, o := range l.orders {
		usual := library.Usual(o.ID)
		other := usual.Form.Compare(usual.Before, usual.Ends[0], o.Ends[0])
		if len(other) > 0 && !o.Plain.IsStuck() && !slices.Contains(told, other.Line()) {
			told = append(told, other.Line())
			l.say(fmt.Sprintf("the order matters: %s, %s", l.sequenceOf(o), other.Headline()))
		}
	}
}

func (l *learner) sequenceOf(o order) string {
	if o.race != nil {
		return fmt.Sprintf("if %s comes before the work of %s", o.race.Rival.Name, o.race.Held.Name)
	}
	var names []string
	for _, step := range o.Order {
		names = append(names, o.Plain.Steps[step].Name)
	}
	return "after " + strings.Join(names, " and then ")
}

func (l *learner) describeDeploys() {
	d := l.deploys
	l.say(fmt.Sprintf("deployed from %s: %s", d.App.From, strings.Join(d.App.DeployedRoles(), ", ")))
	for _, line := range d.App.From.Notes {
		l.note(line)
	}
	if d.App.From.IsWorkingTree {
		l.note(fmt.Sprintf("not checked: a change of version, since the working tree is the same as %s", d.App.From))
	}
	l.skipSome("not deployed side by side, since a second replica or the migration would lack the files of a program", d.WithoutSurge())
	if d.IsCut {
		l.skip(fmt.Sprintf("not checked in deploys: the flow after %d of its %d steps, since the old version fails it there", d.Steps, len(d.Outline.Steps)))
	}
	l.skipValues("not checked in deploys, since a restart changes them", l.Library.Volatile)
	l.skipValues("not checked in deploys, in the records that the versions write differently", l.differing)
}
