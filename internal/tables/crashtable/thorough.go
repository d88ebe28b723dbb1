package crashtable

// The last plans of a full table. Earlier ones take a call for a repeat if its line has had faults
// before, although another step or another window may give it another meaning.

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
	"github.com/fencepost-sim/fencepost/internal/core/timeline"
	"github.com/fencepost-sim/fencepost/internal/core/window"
)

// maxTurns bounds how often one line of one step gets faults, as in a loop. A commit of SQLite
// takes many writes of one line.
const maxTurns, maxTurnsOnFile = 8, 64

// maxSlowSpans bounds the lengths of a slow call.
const maxSlowSpans = 3

// skippedCall has had no large fault in its window, since its line has had them in another.
type skippedCall struct {
	call
	trial Trial
	span  Span
}

// Thorough adds the plans, and returns them.
func (p *Planner) Thorough() []Plan {
	known := len(p.Plans)
	if !p.subject.compares() {
		p.inEveryWindow()
	}
	p.inEveryScene()
	sampleStart(p.Plans[known:])
	p.Table.Claims = append(p.Table.Claims, p.unfaulted()...)
	return p.Plans[known:]
}

func (p *Planner) inEveryScene() {
	for i := range p.baselines {
		p.baseline = &p.baselines[i]
		p.trial = Trial{Scene: p.baseline.Name}
		if slices.ContainsFunc(p.baseline.Spans, func(s Span) bool { return s.Later }) {
			p.inSpans()
		}
	}
}

// inEveryWindow gives the skipped calls their large faults.
func (p *Planner) inEveryWindow() {
	byWindow := map[string]map[callKey]bool{}
	for _, skipped := range slices.Clone(p.skipped) {
		if byWindow[skipped.span.Window] == nil {
			byWindow[skipped.span.Window] = map[callKey]bool{}
		}
		p.enlarged = byWindow[skipped.span.Window]
		p.trial = skipped.trial
		p.span = skipped.span
		p.largeAtCall(skipped.call)
	}
}

func (p *Planner) inSpans() {
	idle := p.baseline.Spans[slices.IndexFunc(p.baseline.Spans, func(s Span) bool { return s.Shape == Idle })]
	deeds := deedsOf(p.baseline.Journal, p.baseline.Sites, idle)
	slow := p.slowSpans(deeds)
	for _, span := range p.baseline.Spans {
		if !span.Later {
			continue
		}
		p.span = span
		if span.Effort == HeldJobs {
			p.holdJobs(deeds)
			continue
		}
		p.enlarged = map[callKey]bool{}
		work := p.workOf(span, deeds)
		switch span.Effort {
		case LastTry:
			p.breakOff(work)
			continue
		case PowerLoss:
			p.cutPower(work)
			continue
		}
		p.aborts(work, deeds)
		p.demoteStores(work)
		p.pauseAtSyncs()
		if span.OutlastsLeases {
			p.outlastLeases(work)
		}
		for i, deed := range work {
			// The end of an embedded call has its own faults.
			isBeforeFile := deed.Has(operation.PartOfCall) || (i+1 < len(work) && work[i+1].Of(faultspec.Files))
			p.atDeed(deed, slow, isBeforeFile)
		}
	}
}

// workOf returns the calls of a span that may have done something. Of a heartbeat, which writes all
// the time, one stands for all.
func (p *Planner) workOf(span Span, deeds []Deed) (work []Deed) {
	own := slices.DeleteFunc(slices.Clone(deeds), func(d Deed) bool { return d.Process != span.Process || !span.contains(d.call) })
	isThorough := span.Effort == Thorough && !span.Repeats
	counts, turns := map[callKey]int{}, map[callKey]int{}
	for _, deed := range own {
		if !deed.IsIdle {
			counts[deed.key]++
		}
	}
	for _, deed := range own {
		limit := maxTurns
		if deed.Of(faultspec.Files) {
			limit = maxTurnsOnFile
		}
		if !deed.IsIdle {
			turns[deed.key]++
		}
		isLast := turns[deed.key] == counts[deed.key]
		switch {
		case deed.IsIdle && deed.Changes && isThorough && !p.faulted[deed.key]:
			p.faulted[deed.key] = true
			work = append(work, deed)
		case deed.IsIdle && isThorough:
			p.polls = append(p.polls, deed.call)
		case deed.IsIdle:
		case turns[deed.key] < limit || isLast:
			work = append(work, deed)
		case isThorough, span.Effort == EveryStep && deed.MayChange() && !deed.IsEmbedded():
			p.laterTurns = append(p.laterTurns, deed.call)
		}
	}
	return work
}

func (p *Planner) atDeed(deed Deed, slow []time.Duration, isBeforeFile bool) {
	c, span := deed.call, p.span
	isPacket := c.Of(faultspec.Network)
	switch {
	case span.Effort == Deploys, span.Effort == KillingDeploys:
		isInCommit := (isBeforeFile && c.Of(faultspec.Files)) || (c.IsEmbedded() && !deed.Changes)
		if !timeline.IsHandshake(c.Point) && c.Verb != "dial" && !isInCommit {
			p.deployAt(deed, span.Effort == KillingDeploys)
		}
	case c.Of(faultspec.Files):
		if !span.Repeats && span.Effort != Held && span.Effort != HangUps {
			p.atFile(c, isBeforeFile)
		}
		if p.subject.compares() && span.isStep() && deed.isOnPlainFile() {
			p.failDisk(c)
		}
	case span.Shape == Starting:
		// Each line has had its faults, but each turn of its loop may be another migration.
		if c.MayChange() {
			p.add(crash, c.Site, faults.Crash, faults.Unanswered, restartDelay)
		}
	case span.Effort == Held:
		followsRead := deed.IsToHost() && span.Touches(window.Files) // a read of a file is no call
		isContested := func(use operation.Use) bool { return span.Touches(use.Object) }
		if followsRead || slices.ContainsFunc(deed.Uses, isContested) {
			p.hold(deed, span.Hold)
		}
	case isPacket && (span.Repeats || span.Effort == HangUps):
	case span.Effort == HangUps:
		p.hold(deed, history.BriefStall)
	case c.IsEmbedded():
		p.atEmbedded(c)
	case span.Repeats && p.faulted[c.key]:
		p.add(lostRequest, c.Site, faults.LoseCall, faults.Before, 0)
	default:
		p.reached[c.Process] = true
		p.atCall(c)
		for _, length := range slow {
			if !isPacket {
				p.add(slowCall, c.Site, faults.Stall, faults.Unanswered, length)
			}
		}
	}
}

// atFile crashes before each change of a file, and after the last of several.
func (p *Planner) atFile(c call, isBeforeFile bool) {
	p.add(crash, c.Site, faults.Crash, faults.Before, restartDelay)
	if !isBeforeFile {
		p.add(crash, c.Site, faults.Crash, faults.Unanswered, restartDelay)
	}
}

// hold stops a call's goroutine after it has read, and on both sides of a write.
func (p *Planner) hold(deed Deed, length time.Duration) {
	if deed.IsEmbedded() {
		p.holdEmbedded(deed.call, faults.Unanswered, length)
		if deed.MayWrite || !deed.Access.IsComplete {
			p.holdEmbedded(deed.call, faults.Before, length)
		}
		return
	}
	p.add(stall, deed.Site, faults.Stall, faults.Unanswered, length)
	if deed.MayWrite {
		p.add(stall, deed.Site, faults.Stall, faults.Before, length)
	}
}

// slowSpans returns the lengths of calls that outlast a poll or a lease of the run, and may still
// be within their timeouts. The stalled calls of the table outlast those too.
func (p *Planner) slowSpans(deeds []Deed) (spans []time.Duration) {
	var periods, leases []time.Duration
	for _, deed := range deeds {
		if deed.Period > history.BriefStall {
			periods = append(periods, deed.Period)
		}
		leases = append(leases, deed.Leases...)
	}
	var fastest time.Duration // a lease that has ended takes a poll to be noticed
	if len(periods) > 0 {
		fastest = slices.Min(periods)
	}
	outlasting := func(lengths []time.Duration, least, more time.Duration) (all []time.Duration) {
		slices.Sort(lengths)
		for _, length := range lengths {
			span := (length*5/4 + more).Round(100 * time.Millisecond)
			if length >= least && length <= p.subject.Rules.Recovery && (len(all) == 0 || all[len(all)-1] <= length+more) {
				all = append(all, span)
			}
		}
		return all
	}
	spans = outlasting(leases, operation.MinLease, fastest)
	spans = append(spans[:min(len(spans), maxSlowSpans-1)], outlasting(periods, 0, 0)...)
	return spans[:min(len(spans), maxSlowSpans)]
}

// unfaulted names the calls of the workload that get no fault.
func (p *Planner) unfaulted() (claims []TableClaim) {
	add := func(calls []call, what, needs string) {
		const maxNames = 6
		var names []string
		for _, c := range calls {
			names = append(names, p.subject.ReplicasOf(c.Process)[0]+" "+c.Point)
		}
		slices.Sort(names)
		names = slices.Compact(names)
		if len(names) > maxNames {
			names = append(names[:maxNames], fmt.Sprint(len(names)-maxNames, " more"))
		}
		if len(names) > 0 {
			claims = append(claims, TableClaim{Name: what + " (" + strings.Join(names, ", ") + ")", Unchecked: needs})
		}
	}
	add(slices.DeleteFunc(p.polls, func(c call) bool { return p.faulted[c.key] || timeline.IsHandshake(c.Point) }), "the polls", "a step that gives them work")
	add(p.laterTurns, "the middle of a long loop", fmt.Sprintf("at most %d turns in one step or start", maxTurns))
	return claims
}
