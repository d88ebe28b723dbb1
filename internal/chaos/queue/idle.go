package queue

// The control without a job. Workers run recurring jobs, timers and metrics beside the jobs of a
// trial, often with the same commands and in the same collections. So a step counts as background
// by its name together with the records that it changes.

import (
	"cmp"
	"slices"

	"github.com/fencepost-sim/fencepost/internal/chaos/history"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// Idle is what workers do without a job: while they start, wait, shut down and replace a dead one.
// The zero value says that they do nothing.
type Idle struct {
	// Sources names the collections that they change, and their calls.
	Sources []string

	names  map[string]bool // of their commands and calls
	shapes map[string]bool // of their calls, and of the records that they create
	// records has those that they keep changing, and fields the fields of those. A field's key is
	// in its general form, since a record may have another ID in each database.
	records map[history.RecordID]bool
	fields  map[idleField]bool
}

type idleField struct{ source, key, name string }

// WithIdle returns a copy that knows the steps of workers without a job.
func (d Description) WithIdle(trace history.Trace) *Description {
	idle := Idle{names: map[string]bool{}, shapes: map[string]bool{}, records: map[history.RecordID]bool{}, fields: map[idleField]bool{}}
	created := map[history.RecordID]history.Step{}
	for _, step := range trace {
		if step.Kind != history.Command && step.Kind != history.Call {
			continue
		}
		idle.names[step.Name] = true
		if step.Request != "" { // it may get its name only later
			idle.names[step.Request] = true
		}
		if step.Shape != "" {
			idle.shapes[step.Shape] = true
			idle.Sources = withOnce(idle.Sources, step.Name)
		}
		for _, c := range step.Changed {
			idle.Sources = withOnce(idle.Sources, c.Source)
			if c.Creates {
				idle.shapes[c.Shape] = true
				created[c.RecordID] = step
				continue
			}
			idle.keepsChanging(c)
			if upsert := created[c.RecordID]; upsert.Name == step.Name && len(upsert.Changed) == 1 { // it sets its constants once
				idle.keepsChanging(upsert.Changed[0])
			}
		}
	}
	slices.Sort(idle.Sources)
	d.Idle = idle
	return &d
}

func (i *Idle) keepsChanging(c history.Change) {
	i.records[c.RecordID] = true
	for _, field := range c.Fields {
		i.fields[idleField{c.Source, state.General(c.Key), field}] = field != "_id"
	}
}

// couldMake reports whether there are changes, and only to fields that idle workers keep changing.
func (i *Idle) couldMake(changes []history.Change) bool {
	return len(changes) > 0 && !slices.ContainsFunc(changes, func(c history.Change) bool {
		isOther := func(field string) bool { return !i.fields[idleField{c.Source, state.General(c.Key), field}] }
		return c.Creates || c.Deletes || !i.records[c.RecordID] || len(c.Fields) == 0 || slices.ContainsFunc(c.Fields, isOther)
	})
}

// Sends reports whether idle workers take a step with a name.
func (i *Idle) Sends(name string) bool { return i.names[name] }

// IsRoutine reports whether idle workers send a command too.
func (d *Description) IsRoutine(step *history.Step) bool {
	name := cmp.Or(step.Request, step.Name)
	return d.Idle.names[name] || d.polls[name]
}

// IsBesideJob reports whether a command is a poll, or other routine that no job without faults
// needs, such as a sweep that is too rare to count as a poll.
func (d *Description) IsBesideJob(step *history.Step) bool {
	return d.IsPoll(step.Name) || (!d.IsProtocol() && d.IsRoutine(step) && d.Life.CountOf(step.Name) == 0)
}

// Calls reports whether idle workers make a call of that shape.
func (i *Idle) Calls(step *history.Step) bool { return i.shapes[step.Shape] }

// Writes reports whether idle workers keep changing a field of a record.
func (i *Idle) Writes(r *history.Record, field string) bool {
	return (!r.IsOfLoad || i.records[r.RecordID]) && i.fields[idleField{r.Source, state.General(r.Key), field}]
}

// Load tells the commands for the jobs of one trial from the background. It is not safe for
// concurrent use.
type Load struct {
	q       *Description
	ignored *outcome.Ignored
	// own has the records that the publisher has written or a job has created, and keys their keys.
	own     map[history.RecordID]bool
	keys    map[string]bool
	sources map[string]bool // that the publisher has written
	holders map[string]bool // the processes that have worked on a job
	taken   map[string]bool // the names of the jobs' steps
}

// NewLoad takes what the user ignores, which may be nil.
func (d *Description) NewLoad(ignored *outcome.Ignored) *Load {
	return &Load{
		q: d, ignored: ignored, own: map[history.RecordID]bool{}, keys: map[string]bool{}, sources: map[string]bool{},
		holders: map[string]bool{}, taken: map[string]bool{},
	}
}

// MayBeOfJob judges a step that has not run, or has changed nothing.
func (l *Load) MayBeOfJob(process string, step *history.Step) bool {
	isIdle := step.Kind == history.Command && l.q.IsRoutine(step)
	return !isIdle || l.keys[step.ID] || (l.holders[process] && (step.ID == "" || step.Creates))
}

// Label sets IsBackground of a command that has run.
func (l *Load) Label(process string, step *history.Step) {
	isPublished := step.Process == history.Publisher
	switch {
	case isPublished && l.q.Idle.couldMake(step.Changed): // any client of the queue may run its timers
		step.IsBackground = true
	case isPublished:
		for _, source := range step.Sources() {
			l.sources[source] = true
		}
	case l.isIgnored(step):
		step.IsBackground = true
	case len(step.Changed) == 0:
		step.IsBackground = !l.MayBeOfJob(process, step) || (step.IsWide && l.q.Idle.names[step.Name])
	default:
		step.IsBackground = !slices.ContainsFunc(step.Changed, func(c history.Change) bool { return l.isOfJob(step, c) })
	}
	if step.IsBackground || !step.Changes {
		return
	}
	l.holders[process] = true
	l.taken[step.Name] = true
	for _, c := range step.Changed {
		isIncidental := step.Request != "" && !l.isOfJob(step, c) // routine may do both in one script
		if (isPublished || (c.Creates && !isIncidental)) && c.Key != "" {
			l.own[c.RecordID] = true
			l.keys[c.Key] = true
		}
	}
}

// isIgnored holds for statistics, for a collection that the user ignores, and for a step that keeps
// changing only ignored fields. A job's own collection stays visible.
func (l *Load) isIgnored(step *history.Step) bool {
	sources := step.Sources()
	counts := func(source string) bool { return !l.ignored.Has(source) && !slices.Contains(l.q.Statistics, source) }
	if len(sources) > 0 && !slices.ContainsFunc(sources, counts) {
		return !l.sources[step.Collection] && !l.q.Has(step.Collection)
	}
	isCompared := func(c history.Change) bool {
		return c.Creates || c.Deletes || slices.ContainsFunc(c.Fields, func(field string) bool { return !l.ignored.Has(c.Source + "." + field) })
	}
	return l.ignored != nil && l.taken[step.Name] && len(step.Changed) > 0 && !slices.ContainsFunc(step.Changed, isCompared)
}

func (l *Load) isOfJob(step *history.Step, c history.Change) bool {
	const minID = 6 // a shorter key may equal a count by chance
	q := l.q
	if !q.IsRoutine(step) { // a fault may fail a recurring job, in a way that the control has not shown
		isRecurring := (q.Has(c.Source) && !c.Creates) || q.Idle.couldMake([]history.Change{c})
		return !q.HasLife || !isRecurring || l.own[c.RecordID] || q.Life.CountOf(step.Name) > 0 || q.Touches(c.RecordID)
	}
	switch {
	case q.Idle.records[c.RecordID]:
		return false
	case !c.Creates:
		return l.own[c.RecordID] || l.keys[c.Key]
	}
	refersToJob := slices.ContainsFunc(c.Values, func(value string) bool { return len(value) >= minID && l.keys[value] })
	return !q.Idle.shapes[c.Shape] || l.keys[c.Key] || refersToJob
}
