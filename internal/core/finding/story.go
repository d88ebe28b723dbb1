package finding

// The story of a race: which goroutine stopped between which lines, and which others ran meanwhile.

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
	"github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// Source is a line of the user's code.
type Source = simos.Source

// Story lists the switches and pauses of a run, in order.
type Story struct {
	Holds []Hold `json:",omitempty"`
	// Random says that goroutines also switch where the seed says.
	Random bool `json:",omitempty"`
	// Choices are what a test's failure without any hold depends on.
	Choices []simos.Choice `json:",omitempty"`
	// Failed is the line of the violation, if its source was found.
	Failed Source `json:",omitzero"`
}

// Hold is a goroutine that stands still between two of its lines.
type Hold struct {
	Goroutine string
	// From is the last line at which it synchronized, and To the next. Either is zero at the start
	// or the end of the goroutine.
	From, To Source `json:",omitzero"`
	// Callers are the lines that have called To.
	Callers []Source `json:",omitempty"`
	// FromCallers are the lines that have called From. They are set only if they lead through a
	// file of the tested module that the hold would not name otherwise.
	FromCallers []Source `json:",omitempty"`
	// StartedFrom is the stack of its go statement. It is set only if no other line of the hold is
	// one of the tested module.
	StartedFrom []Source `json:",omitempty"`
	// Late says that it was started or woken at From, and did not run at once.
	Late bool `json:",omitempty"`
	// Inside says that From and To are in one call of the code under test.
	Inside bool `json:",omitempty"`
	// Received says that From is a receive or a select.
	Received bool `json:",omitempty"`
	// Via is set if that call reaches To through other functions. It is the line at which the
	// innermost function that spans the window does so.
	Via Source `json:",omitzero"`
	// Hit numbers this visit to To among those of all goroutines, from 1.
	Hit int `json:",omitempty"`
	// Visits counts all visits of the run to the line of At.
	Visits    int           `json:",omitempty"`
	Span      time.Duration `json:",omitempty"` // the virtual time that passed
	Meanwhile []Stretch     `json:",omitempty"`
	// InFile is the switch in a form that outlives edits. It is zero for a fault's pause.
	InFile faults.Switch `json:"-"`
}

// At returns the line by which the hold is known.
func (h Hold) At() Source { return cmp.Or(h.To, h.From) }

// Stretch is what another goroutine has done during a Hold.
type Stretch struct {
	Goroutine string
	Lines     []Source // in the order of their last visits
	Omitted   int      `json:",omitempty"`
	// Callers are the last lines of test files that the goroutine has run, if it fails.
	Callers []Source `json:",omitempty"`
}

// Bounds that keep a story readable.
const maxStretches, maxStretchLines = 3, 8

// track follows one goroutine through a replay.
type track struct {
	name       string
	started    Source // its go statement
	startStack []uintptr
	last       Source
	stack      []uintptr
	step       int            // of its last visit
	lines      map[Source]int // the step of its last visit to each
	// testLines is like lines, for the lines of test files from which those visits were reached.
	testLines map[Source]int
	hold      *openHold
}

type openHold struct {
	index, step int
	since       time.Duration
}

type narrator struct {
	Story
	switches []faults.Switch // of the plan
	tracks   map[uint64]*track
	hits     map[Source]int
	step     int
	// site is that of the violation. failing is the goroutine whose assertion has failed there.
	site    string
	failing *track
	// testLines has each goroutine's last lines in test files, by the index of a hold.
	testLines map[int]map[*track][]Source
	// testLineAt caches testLineIn by program counter.
	testLineAt map[uintptr]Source
}

// StoryOf replays a failure to tell its story.
func StoryOf(f *Failure) Story {
	plan := f.Outcome.Plan
	n := &narrator{tracks: map[uint64]*track{}, hits: map[Source]int{}, site: f.Violation.Site}
	n.testLines = map[int]map[*track][]Source{}
	n.testLineAt = map[uintptr]Source{}
	n.Random = plan.Goroutines == nil || plan.Goroutines.Variant != 0
	if plan.Goroutines != nil {
		n.switches = plan.Goroutines.Switches
	}
	pauses := slices.ContainsFunc(plan.Faults, func(f faults.Fault) bool { return f.Kind == faults.Pause })
	visit := n.visit
	if !pauses && len(n.switches) == 0 { // nothing is held, so the costly stacks are not needed
		visit = func(v *simos.Visit) { n.hits[v.Source]++ }
	}
	if f.Subject != nil && (pauses || plan.Goroutines != nil) {
		_, _ = f.Subject.Run(plan, f.Outcome.Seed, world.Hooks{Visiting: visit, Failing: n.fail}) // it has run before
	}
	for _, lineage := range slices.Sorted(maps.Keys(n.tracks)) {
		n.resume(n.tracks[lineage], 0)
	}
	for i, h := range n.Holds {
		n.Holds[i].Visits = n.hits[h.At()]
	}
	n.addFailingGoroutine()
	if f.Subject != nil && plan.Machine != nil && plan.Machine.Start.IsZero() && len(n.Holds) == 0 && !n.Random {
		n.Choices = neededChoices(f)
	}
	n.Failed = n.find(f.Violation)
	return n.Story
}

func (n *narrator) track(lineage uint64) *track {
	if n.tracks[lineage] == nil {
		n.tracks[lineage] = &track{lines: map[Source]int{}, testLines: map[Source]int{}}
	}
	return n.tracks[lineage]
}

func (n *narrator) visit(v *simos.Visit) {
	t := n.track(v.Self.Lineage)
	if n.step++; v.Resumed {
		n.resume(t, v.Time)
		n.proceed(t, v)
		return
	}
	if v.Infrastructure {
		n.resume(t, 0)
		if v.Before == nil && v.After == nil {
			return // the user's lines tell the story
		}
	}
	n.hits[v.Source]++
	stack := simos.Callers(0)
	if t.name == "" {
		t.name = nameOf(v, stack)
	}
	if t.hold != nil { // it was late
		n.reach(&n.Holds[t.hold.index], t, v, stack)
		n.resume(t, 0)
	}
	if v.Paused > 0 { // that has happened since its last visit
		n.reach(n.open(t, Hold{From: t.last, Span: v.Paused}, t.step, 0), t, v, stack)
		n.resume(t, 0)
	}
	if v.Before != nil {
		n.reach(n.open(t, Hold{From: t.last, InFile: portable(v, v.Before)}, n.step, v.Time), t, v, stack)
	}
	if t.last, t.stack, t.step = v.Source, stack, n.step; v.Before == nil {
		n.proceed(t, v)
	}
}

// proceed is called when a goroutine goes on with the operation of a visit.
func (n *narrator) proceed(t *track, v *simos.Visit) {
	if v.Kind == hooks.SimGoStatement {
		child := n.track(v.Self.NextChild)
		child.started = v.Source
		child.startStack = t.stack
		child.step = n.step
	}
	if n.failing == nil { // what follows the failure does not explain it
		t.lines[v.Source] = n.step
		if line := n.testLineIn(t.stack); line.Line > 0 {
			t.testLines[line] = n.step
		}
	}
	if v.After != nil {
		hold := Hold{Goroutine: t.name, From: v.Source, Late: true, InFile: portable(v, v.After)}
		if v.Kind == hooks.SimGoStatement {
			t, hold.Goroutine = n.track(v.Self.NextChild), "the new goroutine"
		}
		n.open(t, hold, n.step, v.Time)
	}
}

func portable(v *simos.Visit, s *faults.Switch) faults.Switch {
	p := v.InFile
	p.After, p.Rank, p.Span, p.UntilTimer = s.After, s.Rank, s.Span, s.UntilTimer
	return p
}

// nameOf gives a goroutine the number that it has in the stacks of a hang.
func nameOf(v *simos.Visit, stack []uintptr) string {
	lines := append([]Source{v.Source}, simos.Sources(stack)...)
	name := fmt.Sprintf("goroutine %d (%s)", v.Self.ID, lines[len(lines)-1].Function)
	if v.Self.Test == "" {
		name += " of " + v.Process
	}
	return name
}

func (n *narrator) open(t *track, hold Hold, step int, now time.Duration) *Hold {
	t.hold, n.Holds = &openHold{len(n.Holds), step, now}, append(n.Holds, hold)
	return &n.Holds[len(n.Holds)-1]
}

// reach records the line before which a goroutine is held.
func (n *narrator) reach(h *Hold, t *track, v *simos.Visit, stack []uintptr) {
	lines := simos.Sources(stack)
	if v.Infrastructure {
		lines = slices.Insert(lines, 0, v.Source)
	}
	h.Goroutine, h.To, h.Hit, h.Callers = t.name, v.Source, n.hits[v.Source], lines[min(1, len(lines)):]
	earlier := simos.Sources(t.stack)
	h.Received = simos.Receives(t.stack)
	if len(earlier) > 0 && earlier[0] == h.From && slices.ContainsFunc(earlier[1:], h.lacksFileOf) {
		h.FromCallers = earlier[1:]
	}
	if !slices.ContainsFunc(slices.Concat(lines, earlier), isOfModule) {
		if starters := simos.Sources(t.startStack); slices.ContainsFunc(starters, isOfModule) {
			h.StartedFrom = starters
		}
	}
	if v.Infrastructure || h.From.Infrastructure {
		return
	}
	if h.Inside = !h.From.InTest && !v.InTest && t.stack != nil && entryOf(lines) == entryOf(earlier); h.Inside {
		h.Via = via(earlier, lines)
	}
}

// lacksFileOf reports whether a line is in a file of the tested module that the hold does not name.
func (h *Hold) lacksFileOf(line Source) bool {
	isInFile := func(named Source) bool { return named.Path == line.Path }
	return isOfModule(line) && !slices.ContainsFunc(append([]Source{h.From, h.To}, h.Callers...), isInFile)
}

// via returns the line of the later stack in the innermost call that both stacks share, unless that
// is its first line.
func via(earlier, later []Source) (line Source) {
	i, k := len(earlier)-1, len(later)-1
	for ; i >= 0 && k >= 0 && earlier[i].Function == later[k].Function; i, k = i-1, k-1 {
		if line = later[k]; earlier[i] != line {
			break
		}
	}
	if len(later) == 0 || line == later[0] || line.InTest {
		return Source{}
	}
	return line
}

// entryOf returns the line at which a test has called the code that a stack is in.
func entryOf(stack []Source) Source {
	if i := slices.IndexFunc(stack, func(s Source) bool { return s.InTest }); i >= 0 {
		return stack[i]
	}
	return Source{}
}

// resume ends the hold of a goroutine, if it has one.
func (n *narrator) resume(t *track, now time.Duration) {
	if t.hold == nil {
		return
	}
	h, start := &n.Holds[t.hold.index], t.hold.step
	if h.InFile.Span > 0 {
		h.Span = h.InFile.Span
		if now > 0 {
			h.Span = now - t.hold.since
		}
	}
	n.keepTestLines(t)
	t.hold = nil
	h.Meanwhile = n.stretchesSince(start, t, h)
}

// stretchesSince returns what the other goroutines have done after a step. It cannot know which of
// them have used the window's state. The likeliest are those that the plan also holds back, and
// then those that run in the same files.
func (n *narrator) stretchesSince(start int, held *track, h *Hold) (chosen []Stretch) {
	relevance := func(line Source) (score int) {
		if line.Path == h.To.Path {
			score += 4
		} else if line.Path == h.From.Path ||
			slices.ContainsFunc(n.switches, func(s faults.Switch) bool { return s.File == line.File() }) {
			score += 2
		}
		if line.UnderTest {
			score++
		}
		return score
	}
	type candidate struct {
		Stretch
		planned         bool
		relevance, step int
	}
	var all []candidate
	for lineage, other := range n.tracks {
		lines := slices.DeleteFunc(slices.Collect(maps.Keys(other.lines)), func(line Source) bool { return other.lines[line] <= start })
		if other == held || len(lines) == 0 {
			continue
		}
		byStep := func(a, b Source) int { return other.lines[a] - other.lines[b] }
		slices.SortFunc(lines, func(a, b Source) int { return cmp.Or(relevance(b)-relevance(a), byStep(b, a)) })
		c := candidate{relevance: relevance(lines[0]), step: other.lines[lines[0]]}
		c.planned = slices.ContainsFunc(n.switches, func(s faults.Switch) bool { return s.Goroutine == simos.GoroutineID(lineage) })
		shown := min(len(lines), maxStretchLines)
		c.Stretch = Stretch{Goroutine: other.name, Lines: lines[:shown], Omitted: len(lines) - shown}
		slices.SortFunc(c.Lines, byStep)
		all = append(all, c)
	}
	if slices.ContainsFunc(all, func(c candidate) bool { return c.planned }) {
		all = slices.DeleteFunc(all, func(c candidate) bool { return !c.planned })
	}
	slices.SortFunc(all, func(a, b candidate) int { return cmp.Or(b.relevance-a.relevance, b.step-a.step) })
	all = slices.CompactFunc(all, func(a, b candidate) bool { return slices.Equal(a.Lines, b.Lines) })
	all = all[:min(len(all), maxStretches)]
	slices.SortFunc(all, func(a, b candidate) int { return a.step - b.step })
	for _, c := range all {
		chosen = append(chosen, c.Stretch)
	}
	// What has run may not have synchronized at all, as a goroutine that only cancels a context.
	var newest *track
	for _, other := range n.tracks {
		if other != held && other.name == "" && other.started.Line > 0 && (newest == nil || other.step > newest.step) {
			newest = other
		}
	}
	if len(chosen) == 0 && newest != nil && !h.At().Infrastructure {
		return []Stretch{{Goroutine: "the goroutine of this go statement", Lines: []Source{newest.started}}}
	}
	return chosen
}

// Portable returns the plan of a failure with switches that name only files, so that it outlives
// most edits.
func Portable(f *Failure, story Story) faults.Plan {
	plan := f.Outcome.Plan
	if plan.Goroutines == nil || len(plan.Goroutines.Switches) == 0 {
		return plan
	}
	portable := &faults.Interleaving{Variant: plan.Goroutines.Variant}
	for _, h := range story.Holds {
		if h.InFile.File != "" {
			portable.Switches = append(portable.Switches, h.InFile)
		}
	}
	plan.Goroutines = portable
	if outcome, err := f.Subject.Run(plan, f.Outcome.Seed, world.Hooks{}); err != nil || !outcome.Violates(f.Violation.Property) {
		return f.Outcome.Plan
	}
	return plan
}
