package simos

// The switches of a plan. Every visit of the user's code to a lock, a channel, an atomic, a go
// statement or a sleep comes here, and may hold its goroutine back.

import (
	"cmp"
	"path"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/digest"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
)

// Visit is a goroutine's arrival at a line where it may switch.
type Visit struct {
	Source
	Process string
	Time    time.Duration
	Self    hooks.SimSelf
	Kind    hooks.SimVisit
	// Here addresses this visit by its goroutine and line, and InFile by its process and file.
	Here, InFile faults.Switch
	// Before and After are the switches of the plan here, or nil. Random ones are not reported.
	Before, After *faults.Switch
	// Paused says that a fault of the plan has paused the goroutine here, for so long.
	Paused time.Duration
	// Resumed marks a second call for the same visit, when its switch Before has ended.
	Resumed bool
}

// Interleaver applies the switches of one run.
type Interleaver struct {
	// Watch, if set, is called at each visit, on its goroutine. The Visit is reused.
	Watch func(*Visit)
	// Missed counts the switches of the plan that were not reached.
	Missed int
	// Visits counts all visits of the run.
	Visits int
	// Concurrent says that a goroutine has started another, or has made a visit while another could
	// run. Tests that only take turns, as t.Run lets them, have done neither.
	Concurrent bool

	fired        []faults.Switch
	listed       bool
	longestPause time.Duration // of the plan's switches
	random       randomSwitches
	planned      map[faults.Switch]*faults.Switch // by their address
	byFile       bool                             // visits to files need counting
	began        time.Duration
	lines        map[uintptr]*runLine
	numbered     map[digest.Sum]int     // by the id of a line
	plannedLines map[faults.Switch]bool // by their file and line alone
	inFile       map[faults.Switch]*int // counts the visits of a process to a file
	last         *worker
	slices       int           // see work
	busy         time.Duration // the time that they have taken
	workers      map[uint64]*worker
}

type visitedLine struct {
	Source
	file string
	id   digest.Sum
}

// runLine is a line in one run.
type runLine struct {
	*visitedLine
	number  int // in the order of their first visits
	planned bool
	// inFile caches the entry of Interleaver.inFile for visitor, the process that was last here.
	inFile  *int
	visitor *Process
}

// worker is what the Interleaver knows of a goroutine.
type worker struct {
	lineage uint64
	instant time.Duration
	recent  int   // visits since that instant
	visits  []int // by the number of their line
	visit   Visit
	rank    int // see randomSwitches
	// late is the index of its last switch after an operation, plus one, and lateTurn is that turn.
	late, lateTurn int
	paused         time.Duration // by a fault, just now
}

// Interleave applies a plan's switches to the processes that start from now on. Without any, plan
// is nil and goroutines switch at random. k may be nil.
func (k *Kernel) Interleave(plan *faults.Interleaving, watch func(*Visit)) *Interleaver {
	if k == nil || plan == nil && watch == nil {
		return nil
	}
	in := &Interleaver{
		Watch: watch, byFile: watch != nil, began: virtualNow(), planned: map[faults.Switch]*faults.Switch{},
		lines: map[uintptr]*runLine{}, numbered: map[digest.Sum]int{}, plannedLines: map[faults.Switch]bool{},
		inFile: map[faults.Switch]*int{}, workers: map[uint64]*worker{},
	}
	k.interleaver, k.services.state.Visiting = in, k.services.visiting
	if plan == nil {
		return in
	}
	hooks.Runtime.Switches.List()
	in.listed, in.random, in.Missed = true, newRandomSwitches(k.Seed, plan.Variant), len(plan.Switches)
	for i, s := range plan.Switches {
		address := faults.Switch{File: s.File, Line: s.Line, Goroutine: s.Goroutine, Process: s.Process, Occurrence: s.Occurrence, After: s.After}
		in.plannedLines[faults.Switch{File: s.File, Line: s.Line}] = true
		in.planned[address], in.byFile = &plan.Switches[i], in.byFile || s.Line == 0
		in.longestPause = max(in.longestPause, s.Span)
	}
	return in
}

func virtualNow() time.Duration { return time.Duration(hooks.Runtime.Clock(hooks.Runtime.Bubble())) }

// interleave lets a new process take part.
func (p *Process) interleave() {
	if in := p.kernel.interleaver; in != nil {
		if p.state.Visiting = p.visiting; in.longestPause > 0 {
			p.state.SettingTimer = p.settingTimer
		}
	}
}

var sources sync.Map // *visitedLine by program counter

func visitedLineAt(pc uintptr) *visitedLine {
	if known, cached := sources.Load(pc); cached {
		return known.(*visitedLine)
	}
	frame, _ := runtime.CallersFrames([]uintptr{pc}).Next()
	l := &visitedLine{Source: SourceOf(frame), file: path.Base(frame.File)}
	if !ofUser(frame) {
		l.Infrastructure = true
		l.UnderTest = false
		l.file = packageOf(frame.Function) + "/" + l.file // the user may have a server.go too
	}
	l.id = digest.Sum(0).Text(l.file).Numbers(int64(l.Line))
	sources.Store(pc, l)
	return l
}

func (in *Interleaver) addLine(pc uintptr) *runLine {
	l := &runLine{visitedLine: visitedLineAt(pc)}
	if _, known := in.numbered[l.id]; !known { // a line may have several operations
		in.numbered[l.id] = len(in.numbered)
	}
	l.number, l.planned = in.numbered[l.id], in.plannedLines[faults.Switch{File: l.file, Line: l.Line}] || in.plannedLines[faults.Switch{File: l.file}]
	in.lines[pc] = l
	return l
}

func (in *Interleaver) workerOf(lineage uint64) *worker {
	if in.last == nil || in.last.lineage != lineage {
		if in.last = in.workers[lineage]; in.last == nil {
			in.last = &worker{lineage: lineage}
			in.workers[lineage] = in.last
		}
	}
	return in.last
}

// GoroutineID is how a plan names the goroutine with a lineage. It is never 0.
func GoroutineID(lineage uint64) uint32 { return max(1, uint32(lineage)) }

// visiting is hooks.SimProcess.Visiting.
func (p *Process) visiting(pc uintptr, kind hooks.SimVisit) {
	in, self := p.kernel.interleaver, hooks.Runtime.Switches.Self()
	if p.booting && p.state.Realistic { // every test would search the same initializers
		p.work(in.workerOf(self.Lineage))
		return
	}
	in.Concurrent = in.Concurrent || kind == hooks.SimGoStatement || !hooks.Runtime.Switches.Alone()
	line := in.lines[pc]
	if line == nil {
		line = in.addLine(pc)
	}
	w := in.workerOf(self.Lineage)
	if w.late > 0 && w.lateTurn == self.Turns { // it has not blocked, so that switch had no effect
		in.unfire(w.late - 1)
	}
	if w.late = 0; in.listed {
		p.work(w)
	}
	for len(w.visits) <= line.number {
		w.visits = append(w.visits, 0)
	}
	w.visits[line.number]++
	in.Visits++
	if !in.byFile && !line.planned && in.random.key == 0 {
		return // nobody watches, and no goroutine can switch here
	}
	v := &w.visit
	*v = Visit{Source: line.Source, Process: p.state.Host, Self: self, Kind: kind, Paused: w.paused}
	v.Here, w.paused = faults.Switch{File: line.file, Line: line.Line, Goroutine: GoroutineID(self.Lineage), Occurrence: w.visits[line.number]}, 0
	if in.byFile {
		v.InFile = faults.Switch{File: line.file, Process: p.state.Host, Occurrence: in.countInFile(line, p)}
	}
	if line.planned {
		v.Before, v.After = in.plannedAt(v, false), in.plannedAt(v, true)
	}
	before, after := 0, 0
	if in.random.key != 0 && len(in.fired) < maxRandomSwitches {
		before, after = in.random.choose(v, line.id, w)
	}
	in.watch(v)
	if random := v.Here; v.Before != nil {
		p.holdBefore(*v.Before)
		v.Resumed = true
		in.watch(v)
	} else if random.Rank = before; before > 0 {
		p.holdBefore(random)
	}
	if random := v.Here; v.After != nil {
		p.holdAfter(*v.After, w, kind)
	} else if random.Rank, random.After = after, true; after > 0 {
		p.holdAfter(random, w, kind)
	}
}

// countInFile counts a visit, and returns its number among those of the process to that file.
func (in *Interleaver) countInFile(line *runLine, p *Process) int {
	if line.visitor != p {
		file := faults.Switch{File: line.file, Process: p.state.Host}
		if in.inFile[file] == nil {
			in.inFile[file] = new(int)
		}
		line.inFile = in.inFile[file]
		line.visitor = p
	}
	*line.inFile++
	return *line.inFile
}

func (in *Interleaver) watch(v *Visit) {
	if in.Watch != nil {
		v.Time = virtualNow() - in.began
		in.Watch(v)
	}
}

func (in *Interleaver) plannedAt(v *Visit, after bool) *faults.Switch {
	for _, address := range []faults.Switch{v.Here, v.InFile} {
		if address.After = after; in.planned[address] != nil {
			in.Missed--
			return in.planned[address]
		}
	}
	return nil
}

// Fired lists the switches that have had an effect.
func (in *Interleaver) Fired() []faults.Switch {
	return slices.DeleteFunc(slices.Clone(in.fired), func(s faults.Switch) bool { return s.Occurrence == 0 })
}

func (in *Interleaver) unfire(index int) {
	if in.fired[index].Occurrence = 0; index == len(in.fired)-1 {
		in.fired = in.fired[:index]
	}
}

// Paused tells the next visit of the calling goroutine that a fault has just paused it. p may be
// nil.
func (p *Process) Paused(span time.Duration) {
	if p != nil && p.kernel.interleaver != nil {
		p.kernel.interleaver.workerOf(hooks.Runtime.Switches.Self().Lineage).paused = span
	}
}

func (p *Process) holdAfter(s faults.Switch, w *worker, kind hooks.SimVisit) {
	in := p.kernel.interleaver
	if s.Span > 0 && p.state.Synctests == 0 {
		hooks.Runtime.Switches.DelayNext(int64(s.Span))
	}
	if in.fired = append(in.fired, s); kind != hooks.SimGoStatement {
		w.late, w.lateTurn = len(in.fired), hooks.Runtime.Switches.Self().Turns
	}
	hooks.Runtime.Switches.HoldNext(max(1, s.Rank))
}

func (p *Process) holdBefore(s faults.Switch) {
	in, rank, index := p.kernel.interleaver, max(1, s.Rank), len(p.kernel.interleaver.fired)
	in.fired = append(in.fired, s)
	if s.Span > 0 && p.state.Synctests == 0 { // durations are exact in synctest
		p.state.PausesBegun++
		p.sleep(s.Span, s.UntilTimer, rank)
		p.state.PausesEnded++
	} else if !hooks.Runtime.Switches.Hold(rank) {
		in.unfire(index)
	}
}

// sleep lets what the timers wake run first. With untilTimer it ends with the next timer, so that
// the caller can run in the middle of that timer's work.
func (p *Process) sleep(span time.Duration, untilTimer bool, rank int) {
	if untilTimer {
		hooks.Runtime.Switches.Hold(MaxRank) // the others may be about to set their timers
		span = min(span, cmp.Or(time.Duration(hooks.Runtime.Switches.NextTimer()), span))
	}
	hooks.Runtime.Switches.HoldNext(rank)
	time.Sleep(span)
}

// Work takes time, so that timers fire during it and a loop that polls lets the others run.
const (
	// sliceVisits are as many visits as real code makes in about sliceTime.
	sliceVisits, sliceTime = 2048, 100 * time.Microsecond
	// After pollingSlices, a run is probably polling until a timer fires. After endlessSlices it is
	// probably spinning. Each further slice then adds a fraction of the time of those before it.
	pollingSlices, endlessSlices, sliceFraction = 1 << 9, 1 << 14, 16
	// pauseSliceFraction replaces sliceFraction during a pause on the realistic machine.
	pauseSliceFraction = 4
)

func (p *Process) work(w *worker) {
	if w.recent++; w.recent%64 != 0 {
		return
	}
	pausing := p.state.PausesBegun > p.state.PausesEnded // only the end of the pause can change anything
	switch now := virtualNow(); {
	case now-w.instant >= sliceTime:
		w.instant, w.recent = now, 0
	case pausing && p.state.Realistic:
		w.instant = now // a poll that is too fast to ever block counts as busy, although the clock moves
	}
	if w.recent < sliceVisits {
		return
	}
	in, span := p.kernel.interleaver, sliceTime
	in.slices++
	spins := pausing && in.Visits >= p.realWork
	switch {
	case spins && p.state.Realistic:
		// The upper bound keeps the last slice from lasting much longer than the pause.
		span = max(span, min(in.busy/pauseSliceFraction, in.longestPause/sliceFraction))
	case spins, in.slices > endlessSlices, in.slices > pollingSlices && hooks.Runtime.Switches.NextTimer() > 0:
		span = max(span, in.busy/sliceFraction)
	}
	began := virtualNow()
	if p.state.Synctests > 0 {
		hooks.Runtime.Switches.Hold(MaxRank)
	} else {
		// If each tick of a fast poll woke the busy goroutine, the pause would take millions of
		// slices.
		fastPoll := pausing && p.state.Realistic && time.Duration(hooks.Runtime.Switches.NextTimer()) < sliceTime
		p.sleep(span, !fastPoll, 1)
	}
	w.instant, w.recent = virtualNow(), 0
	in.busy += w.instant - began
}

// Spawned counts the goroutines that processes have started.
func (k *Kernel) Spawned() (count int) {
	for _, p := range k.processes {
		count += p.state.Spawned
	}
	return count
}
