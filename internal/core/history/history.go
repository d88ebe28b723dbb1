// Package history judges the runs of a crash table. The driver of a queue, a lock or a service
// records what its processes did and were told as a [History]. [DoubtOf] turns the faults of the
// run into intervals of [Doubt], with which [History.Mark] marks its holds and ops. A [Checker] is
// a pure function of the marked history that sees no fault, so it can be tested on a written one.
package history

import (
	"slices"
	"time"
)

// Moment is a point of a run. Event is the index of the last event of the journal.
type Moment struct {
	Event int
	Time  time.Duration
}

// IsSet reports whether the moment has come.
func (m Moment) IsSet() bool { return m.Event != 0 }

// Actor is one incarnation of a process.
type Actor struct {
	Process string
	Life    int
}

// Kind says what an entry records, and which of its fields count.
type Kind int

// The kinds of entry.
const (
	// Offer says that the workload has a new Op for Key. Span is a delay that it asks for, Actor
	// the only process that can serve it, and Number its round of the checkup. The Result Failed
	// says that no attempt is meant to succeed.
	Offer Kind = iota
	// Submit is one try of Actor at Op: an enqueue, a request, or a call for the lock.
	Submit
	// Answer ends that try with Result. Text is the error.
	Answer
	// Begin starts a Hold of Actor on Key, for Op if that is known. Number is its fencing token.
	Begin
	// End ends the Hold with Result. Span is the time since its actor's last call.
	End
	// Effect is the side effect of Key that has the name Text. Undo takes the last one back.
	Effect
	Undo
	// Abandon says that the run waits no longer for Key. The Result is Failed if that is a harm
	// which the subject is to blame for.
	Abandon
	// Checkup begins the checkup, or with the Result Cancelled calls it off.
	Checkup
	// Exit ends Actor and its holds. Span is the time since its last call.
	Exit
	// Connections says that Actor has Number connections open.
	Connections
	// Streak says that Actor has made Number calls at the point Text without a pause.
	Streak
	// Decline says that an outside host has refused an effect, as the workload intends.
	Decline
)

// Result is how a try or a hold has ended.
type Result int

// The results.
const (
	Open Result = iota
	Succeeded
	Failed
	// Cancelled says that a context has ended. For a try it says nothing about the subject.
	Cancelled
	// Rejected is an error after which the client does not try again.
	Rejected
	Died
)

// Entry is one line of a history.
type Entry struct {
	Kind   Kind
	At     Moment
	Key    string
	Actor  Actor
	Result Result
	// Op and Hold are numbered from 1, in the order of their Offer and Begin.
	Op, Hold int
	Number   int64
	Span     time.Duration
	Text     string
	// Causes lists the calls that may have had an Effect or an Undo, the likeliest first.
	Causes []*Call
}

// Call is a call that a process has made.
type Call struct {
	Actor
	Point string
	At    Moment
	// Answered is when its server has finished it, or 0.
	Answered time.Duration
}

// History is the record of one run. Only Add and Mark change it.
type History struct {
	Doubt
	// The other fields are views of Entries.
	Entries []Entry
	Keys    []*Key
	Ops     []*Op
	Holds   []*Hold
	// Checkup is when the current checkup has begun, or zero.
	Checkup Moment
	// Progress is when some work last moved on.
	Progress time.Duration

	waits []wait
	// declined is the time of the last Decline. As after a fault, a recovery begins there.
	declined time.Duration
}

// Key is a job, a request or the lock.
type Key struct {
	Name    string
	Ops     []*Op
	Holds   []*Hold
	Effects []Entry
	Undone  []Entry
	// Abandoned is the Result of its Abandon entry, and Open without one.
	Abandoned Result
}

// Op is a client's tries at one key, until one is accepted.
type Op struct {
	ID    int
	Key   *Key
	Offer Entry
	Actor Actor
	Tries int
	// Submitted is the first try, and Answered the end of the last one. Result is Open during a
	// try.
	Submitted, Answered Moment
	Result              Result

	// tried is when the last try began, refused the same for the last that failed, and failure its
	// error.
	tried, refused time.Duration
	failure        string
	opMarks
}

// Hold is an attempt of a job, or a turn with the lock.
type Hold struct {
	Actor
	ID  int
	Key *Key
	// Asked is when its job was first enqueued, or when its actor called for the lock.
	Asked      time.Duration
	Begin, End Moment
	Result     Result
	Token      int64

	// silent is for how long it had lasted without a call when it ended.
	silent time.Duration
	holdMarks
}

// Add appends an entry.
func (h *History) Add(e Entry) {
	h.Entries = append(h.Entries, e)
	switch e.Kind {
	case Offer:
		op := &Op{ID: len(h.Ops) + 1, Key: h.Key(e.Key), Offer: e}
		h.Ops = append(h.Ops, op)
		op.Key.Ops = append(op.Key.Ops, op)
		h.Progress = e.At.Time
		h.markOps(op.Key.Ops)
	case Submit:
		op := h.Ops[e.Op-1]
		op.submit(e)
		h.markOps(op.Key.Ops)
	case Answer:
		op := h.Ops[e.Op-1]
		h.answer(op, e)
		h.markOps(op.Key.Ops)
	case Begin:
		h.begin(e)
	case End:
		h.end(h.Holds[e.Hold-1], e.Result, e)
	case Effect:
		h.effect(h.Key(e.Key), e)
	case Undo:
		h.Key(e.Key).undo(e)
	case Decline:
		h.declined = e.At.Time
	case Abandon:
		h.Key(e.Key).Abandoned = e.Result
	case Checkup:
		h.Checkup = e.At
		if e.Result == Cancelled {
			h.Checkup = Moment{}
		}
	case Exit:
		for _, hold := range h.Running() {
			if hold.Actor == e.Actor {
				h.end(hold, Died, e)
			}
		}
	}
}

// Key returns the key with a name, which it adds if that is new.
func (h *History) Key(name string) *Key {
	if i := slices.IndexFunc(h.Keys, func(k *Key) bool { return k.Name == name }); i >= 0 {
		return h.Keys[i]
	}
	h.Keys = append(h.Keys, &Key{Name: name})
	return h.Keys[len(h.Keys)-1]
}

// Tried returns when the last try began.
func (op *Op) Tried() time.Duration { return op.tried }

func (op *Op) submit(e Entry) {
	if op.Tries == 0 {
		op.Submitted = e.At
	}
	op.Tries++
	op.Actor = e.Actor
	op.Result = Open
	op.tried = e.At.Time
}

func (h *History) answer(op *Op, e Entry) {
	op.Answered = e.At
	op.Result = e.Result
	if e.Result == Failed || e.Result == Rejected {
		op.refused = op.tried
		op.failure = e.Text
	}
	switch {
	case e.Result == Rejected: // how long a client insists says nothing about the subject
		h.progress(e.At.Time, e.At.Time)
	case op.IsDone():
		h.progress(op.Submitted.Time, e.At.Time)
	}
}

func (h *History) begin(e Entry) {
	key := h.Key(e.Key)
	hold := &Hold{Actor: e.Actor, ID: len(h.Holds) + 1, Key: key, Begin: e.At, Token: e.Number}
	since := e.At.Time
	if len(key.Ops) > 0 && key.Count(Open) == 0 {
		since = max(key.Ops[0].Offer.At.Time+key.Ops[0].Offer.Span, key.freed())
	}
	switch {
	case e.Op > 0:
		hold.Asked = h.Ops[e.Op-1].Submitted.Time
		h.Progress = min(h.Progress, since) // a call for a free lock is no progress
	case len(key.Ops) > 0:
		hold.Asked = key.Ops[0].Submitted.Time
		if len(key.Holds) == 0 {
			since = max(since, h.Progress) // it may have waited behind other jobs
		}
	}
	h.progress(since, e.At.Time)
	h.markHold(hold)
	h.Holds = append(h.Holds, hold)
	key.Holds = append(key.Holds, hold)
}

func (h *History) end(hold *Hold, result Result, e Entry) {
	hold.End = e.At
	hold.Result = result
	hold.silent = min(e.Span, e.At.Time-hold.Begin.Time)
	h.Progress = max(h.Progress, e.At.Time)
}

func (h *History) effect(key *Key, e Entry) {
	if len(key.EffectsNamed(e.Text)) == 0 {
		h.progress(key.Ops[0].Submitted.Time, e.At.Time)
	}
	key.Effects = append(key.Effects, e)
}

func (k *Key) undo(e Entry) {
	k.Undone = append(k.Undone, e)
	for i, effect := range slices.Backward(k.Effects) {
		if effect.Text == e.Text {
			k.Effects = slices.Delete(k.Effects, i, i+1)
			return
		}
	}
}
