package player

// Turning the state of a run into an observation.

import (
	"cmp"
	"errors"
	"maps"
	"net/url"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/internal/core/text/clip"
	"github.com/fencepost-sim/fencepost/internal/core/text/redact"
	"github.com/fencepost-sim/fencepost/internal/core/timeline"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/protocol"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/scene"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/traffic"
)

// read returns the state, or an error for a store that cannot be read now.
func (p *Player) read() (outcome.Listing, error) {
	defer p.comparing()()
	stored, err := p.stores.list()
	if err != nil {
		return outcome.Listing{}, err
	}
	records := append([]state.Record{}, p.outside.calls...)
	for _, s := range slices.Concat(p.steps, p.race.copies) {
		if s.isSent() {
			records = append(records, s.answer().Record(s.Name))
		}
	}
	records = p.app.anonymous(append(records, stored...))
	listing := outcome.Listing{Records: records[:0], Start: p.Run.Start(), Lasted: p.Run.Now}
	for _, r := range records {
		switch {
		case p.options.Omits != nil && p.options.Omits(r):
			listing.Omitted = append(listing.Omitted, r)
		case r.Kind == state.Lag:
			listing.Lags = append(listing.Lags, r)
		default:
			listing.Records = append(listing.Records, r)
		}
	}
	if saved := p.options.Resumes; saved != nil { // the stores have times from then on
		listing.Start = saved.began
		listing.Lasted += p.Run.Start().Sub(saved.began)
	}
	for _, fault := range p.Run.Faults {
		if fault.Is(history.Corrupts) { // it may have moved a clock
			listing.Lasted += fault.Span
		}
	}
	return listing, nil
}

func (p *Player) observe() *observed.Observation {
	o := p.seen
	for _, s := range p.steps {
		o.Steps = append(o.Steps, s.observe())
	}
	for _, s := range p.flow.reads {
		o.Reads = append(o.Reads, s.observe())
	}
	o.Told = history.Replies{}
	for _, s := range slices.Concat(p.steps, p.flow.reads) {
		o.Told[s.place] = *cmp.Or(s.early, &s.reply)
	}
	o.Race = p.race.observe()
	if o.Race != nil && p.options.Records.RaceCalls && o.Race.Accepted() == 2 && o.Race.Overlaps() && !o.Race.HasGoneOn {
		o.Race.Calls = p.Calls(max(p.Idle.Time, o.Race.Ended().Time) + 1)
	}
	for _, source := range slices.Sorted(maps.Keys(p.outside.reusedKeys)) {
		o.ReusedKeys = append(o.ReusedKeys, p.outside.reusedKeys[source])
	}
	o.Pauses = slices.Clone(p.flow.pauses)
	o.Deadlock = p.Run.Deadlock()
	o.Hang = p.hang()
	o.Overcome = p.overcomeHang()
	o.Restarts = p.failedStart()
	o.Idle = p.Idle
	o.Syncs = p.Run.Syncs
	o.Disturbance = p.disturbance()
	o.Neglected = p.neglected(&o)
	o.HasJumped = p.Run.HasJumped()
	o.Deploy.Cause = p.stages.latest.Cause
	for _, action := range p.workload.actions {
		if action.Kind == scene.Deploy {
			o.Deploy.Pending = append(o.Deploy.Pending, action.Stage.Cause)
		}
	}
	if p.options.Records.Calls {
		o.Calls = p.Calls(p.Run.Now - 2*p.Recovery)
	}
	if p.options.Records.IdleCalls {
		o.Calls = p.Calls(p.Run.Now + 1)
	}
	if p.options.Records.Bypassed {
		o.Bypassed = p.bypassed()
	}
	return &o
}

func (s *step) observe() observed.Step {
	o := observed.Step{
		Name: s.Name, Route: s.asked.route(), Place: s.place, Role: s.role, Reply: s.reply, Error: textOf(s.err),
		Request: observed.Request{Method: s.asked.Method, URL: s.asked.URL, Target: s.asked.parsed().RequestURI(), Header: s.asked.Header},
	}
	o.IsDecoded = s.asked.call != nil
	o.AcceptsPart = errors.Is(s.err, traffic.ErrPartAccepted)
	o.Request.Body = protocol.Decompressed(s.asked.Header, s.asked.Body)
	o.Reply.Body = protocol.Decompressed(s.reply.Header, s.reply.Body)
	if call := s.asked.call; call != nil && call.Values != nil {
		// The fields have no names, so only the method says what a number stands for.
		label := " " + call.Name + " "
		o.Request.Body = label + strings.Join(call.Values(o.Request.Body), label)
		o.Reply.Body = strings.Join(call.Values(o.Reply.Body), " ")
	}
	if s.again != nil && s.asked.call == nil {
		o.Again = new(*s.again)
		o.Again.Body = protocol.Decompressed(s.again.Header, s.again.Body)
	}
	if s.isSent() {
		o.Answer = s.answer()
	}
	for _, d := range s.Deliveries {
		o.Copies = append(o.Copies, observed.Copy{
			Number: d.ID, Released: d.Offer.At, Submitted: d.Submitted, Answered: d.Answered, Tries: d.Tries, Tried: d.Tried(),
			IsDone: d.IsDone(), IsAccepted: d.Result == history.Succeeded, GivesUp: d.GivesUp, HasErred: d.HasErred,
			Error: textOf(d.Failure), Status: traffic.StatusOf(d.Failure), RefusedAt: d.RefusedAt, RefusedWith: d.RefusedWith,
		})
	}
	return o
}

// hang prefers the waits that are still there. Those at a timeout may have ended because the client
// has hung up, and count only if it has tried again in vain.
func (p *Player) hang() *observed.Hang {
	var hang observed.Hang
	for _, s := range slices.Concat(p.steps, p.flow.reads, p.race.copies) {
		for _, d := range s.Deliveries {
			if !d.HasTimedOut || !d.IsDone() {
				continue
			}
			hang.Requests = append(hang.Requests, s.Name)
			if d.Tries > 1 && hang.Waits == nil {
				hang.Waits = d.Waits
			}
		}
	}
	if hang.Requests == nil {
		return nil
	}
	if waits := p.Run.Waits(traffic.Timeout(p.Recovery)); waits != nil {
		hang.Waits = waits
	}
	return &hang
}

// failedStart returns observed.Observation.Restarts.
func (p *Player) failedStart() *observed.Failure {
	const fewestLives = 4 // which spares most runs a scan of their journal
	for _, role := range p.app.Roles() {
		if p.Run.Current(role).Life >= fewestLives && p.Run.IsCrashLooping(role) {
			return &observed.Failure{Kind: outcome.CannotStart, Subject: role, Text: clip.To(redact.Text(p.Run.LastWords(role)), 400)}
		}
		if slices.Contains(p.Restarted(), role) && p.Run.IsGone(role) && p.isUnreachable(role) { // as if main logs its error and returns
			return &observed.Failure{Kind: outcome.CannotStart, Subject: role, Text: "it has exited with the status 0"}
		}
	}
	return nil
}

// isUnreachable reports whether the setup, or a step for a program, has ended without a connection.
func (p *Player) isUnreachable(role string) bool {
	isRefused := func(s *step) bool { return s.role == role && errors.Is(s.err, syscall.ECONNREFUSED) }
	dial, _ := errors.AsType[*url.Error](p.setup.err) // it is nil for any other error
	isOfSetup := dial != nil && errors.Is(dial, syscall.ECONNREFUSED) && strings.Contains(dial.URL, "//"+role)
	return isOfSetup || slices.ContainsFunc(p.steps, isRefused)
}

func (p *Player) overcomeHang() *observed.Hang {
	for _, r := range p.Requests {
		for _, d := range r.Deliveries {
			if d.Blocked != nil && !d.HasTimedOut {
				return &observed.Hang{Requests: []string{r.Name}, Waits: d.Blocked}
			}
		}
	}
	return nil
}

func textOf(err error) string {
	if err == nil {
		return ""
	}
	return redact.Text(err.Error())
}

func (p *Player) disturbance() observed.Disturbance {
	isHit := p.Run.Has(history.Kills | history.Suspends | history.Corrupts)
	periods := slices.Clone(p.outside.declined)
	for _, fault := range p.Run.Faults {
		periods = append(periods, observed.Period{From: fault.From.Time, To: fault.To})
	}
	return observed.Disturbance{
		Periods: periods, Point: p.Run.LastPoint(), Hangs: p.Run.Has(history.Hangs), Demotes: p.Run.HasDemoted(),
		HasFault: len(p.Run.Faults) > 0, IsRealFault: !p.Run.IsUndisturbed(),
		HitsProcess: isHit || len(p.Restarted()) > 0 || slices.ContainsFunc(slices.Concat(p.app.Workers()...), p.Run.IsGone),
		Declined:    slices.Sorted(maps.Keys(p.outside.declinedAt)),
		Over:        max(p.Run.Calm(), p.outside.lastDecline()),
	}
}

// Calls is for an observation that turns out to need them. It takes the time since which the
// application has been idle.
func (p *Player) Calls(idleSince time.Duration) (all []observed.Call) {
	for _, deed := range p.Run.Deeds(idleSince) {
		if deed.IsIdle {
			continue
		}
		call := observed.Call{
			Visit: deed.Visit, Op: deed.Op, Moment: history.Moment{Event: deed.Event, Time: deed.Time},
			Uses: deed.Uses, Writes: deed.Writes, Changes: deed.Changes, IsHandshake: timeline.IsHandshake(deed.Point), Period: deed.Period,
			MayWrite: deed.MayWrite, Target: deed.Target, IsDurable: deed.IsDurable, OnFile: deed.OnFile, HasFailed: deed.HasFailed,
		}
		if deed.Backend.Is(faultspec.Tables) {
			call.Rows = deed.Documents
		}
		if p.linesOf != nil && (call.IsDurable || call.Writes || call.IsRead() || call.OnFile != "") {
			for _, line := range p.linesOf(deed.Event) {
				call.Lines = append(call.Lines, outcome.Line{Path: line.Path, Number: line.Line})
			}
		}
		all = append(all, call)
	}
	return all
}

// bypassed finds the calls that the client has made while none of its requests was under way.
func (p *Player) bypassed() (peers []string) {
	for _, call := range p.Run.CallsOf(traffic.Client) {
		isOfTry := func(op *history.Op) bool { return op.Submitted.Time <= call.Time && call.Time <= op.Answered.Time }
		isToProgram := call.Verb == "send" && slices.Contains(slices.Concat(p.app.Workers()...), call.Peer)
		isToStore := !call.Of(faultspec.Network, faultspec.HTTP, faultspec.Files) && !call.IsEmbedded() && call.Changes
		if (isToProgram || isToStore) && call.Event > p.seen.Begun.Event && !slices.ContainsFunc(p.Run.Ops, isOfTry) {
			peers = append(peers, call.Peer)
		}
	}
	slices.Sort(peers)
	return slices.Compact(peers)
}
