package player

// The life of a job, as runs without faults show it: a claim, a handler, and an end. That is enough
// to place the rows of the crash table in any queue.

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// Profile is what the benches of a table know of their service. The zero value knows nothing.
type Profile struct {
	life  atomic.Pointer[Life]
	names commandNames

	mu           sync.Mutex
	idleCalls    []string // made before a bench had its first job
	reads        []string
	refreshes    []string // the hosts that have got a refresh token
	routineCalls []string // all that idle workers make, also reads and ignored ones
}

// isRoutineCall reports whether idle workers make a call. isIdle says that they are idle now.
func (p *Profile) isRoutineCall(name string, isIdle bool) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if isIdle {
		p.routineCalls = withOnce(p.routineCalls, name)
	}
	return slices.Contains(p.routineCalls, name)
}

// callsWithoutJob names the calls that cannot be compared, since no job causes them.
func (p *Profile) callsWithoutJob() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.idleCalls)
}

// Reads names the workers' calls that are not compared because they only read.
func (p *Profile) Reads() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Sorted(slices.Values(p.reads))
}

// Refreshes names the hosts to which the workers have presented a refresh token.
func (p *Profile) Refreshes() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Sorted(slices.Values(p.refreshes))
}

// noteCall adds a call to one of the profile's lists.
func (p *Profile) noteCall(list *[]string, name string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	*list = withOnce(*list, name)
}

// Life describes a job's way through a queue. The steps are named by their injection points.
type Life struct {
	// Collection has the jobs, and Claim is the write with which a worker takes one. Both are empty
	// for workers that claim nothing, such as the relay of an outbox.
	Collection, Claim string
	// WritesBeforeHandler says that a worker updates the queue again between its claim and its
	// handler.
	WritesBeforeHandler bool
	// Starts has the first call or write of each handler, and LastEffect the last. A handler that
	// writes only to the queue's collections shows neither.
	Starts     []string
	LastEffect string
	// Ends has the writes to the queue that follow the handler.
	Ends []string
	// Attempts is the number of handlers that one event in each topic starts. It is 0 if they do
	// not show, or if their number varies.
	Attempts int
	// Takes is the longest time from a claim to the last end.
	Takes time.Duration
	// Posts says that the handlers call HandlerVariable, and Watches that the workers wait on a
	// change stream.
	Posts, Watches bool
	// Queue has the queue's collections. LeftOut has those of them that hold no jobs and are not
	// compared: the user has named them, or idle workers keep changing them.
	Queue, LeftOut []string
	// FollowUps has those to which both the publisher and a worker add documents.
	FollowUps []string
	// Results has each field of the queue, after its collection, that is written after the claim.
	// Final has those of the last end, and Claimed those of the claim.
	Results, Final, Claimed map[string]bool

	polls      map[string]bool // the commands that are repeated without effect
	background map[string]bool // the writes with which idle workers change something
}

// IsRoutine reports whether an idle worker sends the command too.
func (l *Life) IsRoutine(name string) bool { return l.polls[name] || l.background[name] }

// life returns an empty life until one is learned.
func (r *run) life() *Life {
	if life := r.record.profile.life.Load(); life != nil {
		return life
	}
	return &Life{}
}

// LearnLife takes rounds without faults, each with one event in each topic. All benches of the
// profile use the result from then on.
func (b *Bench) LearnLife(rounds []*Round) *Life {
	life := b.lifeIn(rounds)
	b.run.record.profile.life.Store(life)
	return life
}

// HasReclaimed reports whether a job was claimed twice in a round without faults. On a busy machine
// a lease can expire by itself, and such a round is no reference.
func (b *Bench) HasReclaimed(round *Round) bool {
	life := b.lifeIn([]*Round{round})
	claimed := map[string]bool{}
	for _, step := range life.work(round.Trace) {
		if step.Name == life.Claim && step.ID != "" && round.Foreign {
			if claimed[step.ID] {
				return true
			}
			claimed[step.ID] = true
		}
	}
	return false
}

func (b *Bench) lifeIn(rounds []*Round) *Life {
	r := b.run.record
	life := &Life{
		Results: map[string]bool{}, Final: map[string]bool{}, Claimed: map[string]bool{},
		polls: map[string]bool{}, background: map[string]bool{},
	}
	r.mu.Lock()
	if r.queue != nil {
		life.learnForeignQueue(r.queue, rounds[0].Trace)
	} else {
		life.learnPolls(rounds[0].Trace)
		for _, step := range rounds[0].Trace {
			if r.isOfProtocol(step.Collection) {
				life.Queue = withOnce(life.Queue, step.Collection)
			}
		}
	}
	r.mu.Unlock()
	life.learnSteps(life.work(rounds[0].Trace))
	life.LeftOut = slices.DeleteFunc(life.LeftOut, func(collection string) bool { return collection == life.Collection })
	life.Watches = slices.ContainsFunc(rounds, func(round *Round) bool { return round.watches })
	life.Attempts = life.countAttempts(rounds[0].Trace)
	for _, round := range rounds {
		if life.countAttempts(round.Trace) != life.Attempts {
			life.Attempts = 0
		}
		if work := life.work(round.Trace); len(work) > 0 {
			life.Takes = max(life.Takes, work[len(work)-1].At-work[0].At)
		}
	}
	return life
}

func withOnce(names []string, name string) []string {
	if slices.Contains(names, name) {
		return names
	}
	return append(names, name)
}

// learnPolls takes a command for a poll if a process repeats it without effect.
func (l *Life) learnPolls(trace Trace) {
	type sender struct{ process, name string }
	counts := map[sender]int{}
	for _, step := range trace {
		if step.Kind != Command || step.Changes || step.Process == publisher {
			continue
		}
		counts[sender{step.Process, step.Name}]++
		if counts[sender{step.Process, step.Name}] >= minPolls {
			l.polls[step.Name] = true
		}
	}
}

// learnForeignQueue finds the queue's collections. Only what idle workers poll counts, since a
// handler may read its own data many times. Even that is not enough, since a metric may count the
// ledger: jobs must be published there, or be changed there.
func (l *Life) learnForeignQueue(queue *Queue, trace Trace) {
	l.learnPolls(trace)
	var polled []string
	for _, command := range queue.polls {
		l.polls[command.name] = true
		polled = append(polled, command.collection)
	}
	maps.Copy(l.background, queue.background)
	published := map[string]bool{}
	for _, step := range trace {
		published[step.Collection] = published[step.Collection] || (step.Process == publisher && step.Changes)
		hasJobs := step.Changes && (step.Process == publisher || !step.Creates)
		if step.Kind == Command && ((hasJobs && slices.Contains(polled, step.Collection)) || matchesAny(queue.named, step.Collection)) {
			l.Queue = withOnce(l.Queue, step.Collection)
		}
	}
	for _, collection := range queue.restless {
		l.Queue = withOnce(l.Queue, collection)
	}
	slices.Sort(l.Queue)
	for _, collection := range l.Queue {
		addsJob := func(step Step) bool {
			return step.Process != publisher && step.Collection == collection && step.Creates && step.Changes && !l.background[step.Name]
		}
		if published[collection] && slices.ContainsFunc(trace, addsJob) {
			l.FollowUps = append(l.FollowUps, collection)
		}
		if !published[collection] && (slices.Contains(queue.restless, collection) || matchesAny(queue.named, collection)) {
			l.LeftOut = append(l.LeftOut, collection)
		}
	}
}

// isOfHandler reports whether a step is a call, or a write outside the queue.
func (l *Life) isOfHandler(step *Step) bool {
	return step.Writes && step.Name != commitCommand && !slices.Contains(l.Queue, step.Collection)
}

// HasSharedEffect reports whether one kind of a handler's step has had an effect in two processes.
func (l *Life) HasSharedEffect(trace Trace) bool {
	madeBy := map[string]string{}
	for _, step := range l.work(trace) {
		if !l.isOfHandler(&step) || !step.Changes {
			continue
		}
		if other, ok := madeBy[step.Name]; ok && other != step.Process {
			return true
		}
		madeBy[step.Name] = step.Process
	}
	return false
}

// work returns the steps with which workers have moved a job on.
func (l *Life) work(trace Trace) Trace {
	return slices.DeleteFunc(slices.Clone(trace), func(step Step) bool {
		isWork := step.Changes || (l.isOfHandler(&step) && step.Kind == Call)
		return !isWork || step.Process == publisher || step.Name == commitCommand || l.background[step.Name]
	})
}

func (l *Life) learnSteps(work Trace) {
	first, last := len(work), -1 // of the handlers' steps
	for i := range work {
		if l.isOfHandler(&work[i]) {
			first = min(first, i)
			last = i
			l.LastEffect = work[i].Name
			l.Posts = l.Posts || work[i].Name == handlerCall
		}
	}
	claim := l.claimAmong(work[:first], work[first:])
	if claim < 0 {
		return
	}
	l.Claim = work[claim].Name
	l.Collection = work[claim].Collection
	for _, field := range work[claim].Fields {
		l.Claimed[l.Collection+"."+field] = true
	}
	l.WritesBeforeHandler = last >= 0 && slices.ContainsFunc(work[claim:first], func(step Step) bool {
		return step.Name != l.Claim && !step.Creates
	})
	if last < 0 {
		last = max(claim, len(work)-2)
	}
	counts := map[string]int{}
	claims := map[string]int{} // by process: those that no handler has followed yet
	for i, step := range work {
		counts[step.Name]++
		switch {
		case step.Name == l.Claim:
			claims[step.Process]++
		case l.isOfHandler(&step) && claims[step.Process] > 0 && (len(l.Starts) == 0 || counts[step.Name] > 1 || l.followsClaim(work, i)):
			claims[step.Process]--
			l.Starts = withOnce(l.Starts, step.Name)
		case !l.isOfHandler(&step) && i > claim:
			for _, field := range step.Fields {
				l.Results[step.Collection+"."+field] = true
			}
		}
	}
	for _, step := range work[last+1:] {
		isHeartbeat := counts[step.Name] > counts[l.Claim]
		if isHeartbeat || step.Name == l.Claim || (step.Collection != l.Collection && slices.Contains(l.LeftOut, step.Collection) && !step.Creates) {
			continue
		}
		l.Ends = withOnce(l.Ends, step.Name)
		if step.Collection == l.Collection {
			clear(l.Final)
			for _, field := range step.Fields {
				l.Final[step.Collection+"."+field] = true
			}
		}
	}
}

// followsClaim reports whether the previous step of a process was a write to the queue. Otherwise
// the step continues a handler, although its process has claimed further jobs.
func (l *Life) followsClaim(work Trace, i int) bool {
	for _, earlier := range slices.Backward(work[:i]) {
		if earlier.IsBy(&work[i]) {
			return !l.isOfHandler(&earlier)
		}
	}
	return false
}

// claimAmong returns the index of the claim among the steps before the first handler, or -1. That
// is the handler's worker's first change in the collection that it changed last. Earlier steps may
// move the job between the queue's collections.
func (l *Life) claimAmong(before, rest Trace) int {
	if i := slices.IndexFunc(before, func(step Step) bool { return isProtocolClaim(step.Name) }); i >= 0 {
		return i
	}
	isOfWorker := func(step Step) bool { return len(rest) == 0 || step.IsBy(&rest[0]) }
	// A queue that updates nothing may claim a job by inserting a lock.
	updates := slices.ContainsFunc(before, func(step Step) bool { return isOfWorker(step) && !step.Creates })
	isCandidate := func(step Step) bool { return isOfWorker(step) && step.Creates != updates }
	collection := ""
	for _, step := range before {
		if isCandidate(step) && (collection == "" || !slices.Contains(l.LeftOut, step.Collection)) {
			collection = step.Collection
		}
	}
	return slices.IndexFunc(before, func(step Step) bool { return isCandidate(step) && step.Collection == collection })
}

func isProtocolClaim(name string) bool {
	return name == string(protocol.AttemptClaim) || name == string(protocol.OrderClaim)
}

// attemptCounter tells the start of a handler from a call or a write that a handler repeats: each
// start needs a claim of its own. Any other write to the queue may be a takeover, so it counts as a
// claim if the process has none.
type attemptCounter struct {
	claims  map[string]int // by process
	started int
}

// observe takes a step that is about to run, or a write that has run, and reports whether it starts
// a handler.
func (c *attemptCounter) observe(life *Life, process string, step *Step) (starts bool) {
	if c.claims == nil {
		c.claims = map[string]int{}
	}
	switch {
	case slices.Contains(life.Starts, step.Name):
		starts = c.claims[process] > 0
	case !step.Changes || life.background[step.Name] || !slices.Contains(life.Queue, step.Collection):
	case step.Name == life.Claim:
		c.claims[process]++
	default:
		c.claims[process] = max(1, c.claims[process])
	}
	if starts {
		c.claims[process]--
		c.started++
	}
	return starts
}

func (l *Life) countAttempts(trace Trace) int {
	var counter attemptCounter
	for _, step := range trace {
		if step.Process != publisher && (step.Kind == Command || step.Kind == Call) {
			counter.observe(l, step.Process, &step)
		}
	}
	return counter.started
}

// takeover returns the time from the first fault to the next claim or handler of another process,
// or zero.
func (l *Life) takeover(trace Trace) time.Duration {
	fault := trace.FirstFault()
	if fault < 0 {
		return 0
	}
	for _, step := range trace[fault:] {
		takes := step.Kind == HandlerStart || (step.Name == l.Claim && step.Changes && step.Kind == Command)
		isSameJob := step.ID == "" || !slices.ContainsFunc(trace[:fault], func(s Step) bool { return s.Name == l.Claim && s.ID != "" }) ||
			slices.ContainsFunc(trace[:fault], func(s Step) bool { return s.ID == step.ID && s.IsBy(&trace[fault]) })
		if takes && !step.IsBy(&trace[fault]) && isSameJob && (step.Kind == Command || l.Attempts == 1) {
			return step.At - trace[fault].At
		}
	}
	return 0
}

// isHandling reports whether a worker has begun a job, and none has ended it. It needs no life.
func (r *record) isHandling() bool {
	r.mu.Lock()
	hasBegun := r.queue != nil && slices.ContainsFunc(r.trace, func(s Step) bool {
		return s.Changes && s.Process != publisher && !r.queue.background[s.Name]
	})
	r.mu.Unlock()
	return hasBegun && !r.hasEndedJob()
}

// hasEndedJob reports whether the round's last change is a write to the queue that has followed a
// handler. It needs no life.
func (r *record) hasEndedJob() (hasEnded bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	hasHandled := false
	for _, step := range r.trace {
		switch {
		case step.Process == publisher || !step.Changes || step.Name == commitCommand || r.queue.background[step.Name]:
		case step.Kind == Command && r.isOfQueue(step.Collection):
			hasEnded = hasHandled
		default:
			hasHandled = true
			hasEnded = false
		}
	}
	return hasEnded
}
