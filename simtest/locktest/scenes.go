package locktest

// The fixed workloads, on which kept plans depend: the scenes of the rows, and that of a plan
// without a scene. A new workload belongs in generated.go.

import (
	"cmp"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
)

// The rows of the table.
const (
	acquiring  = "during acquire"
	holding    = "while holding"
	releasing  = "during release"
	atStartUp  = "at start-up"
	givingUp   = "while giving up"
	handingOn  = "within a process"
	inLongHold = "in a long hold"
)

const (
	// stagger and shortHold are off the usual periods of timers.
	stagger   = 730 * time.Millisecond
	shortHold = 2370 * time.Millisecond
	// rest is the time between a release and the next try, in which another contender gets its
	// turn.
	rest = 3 * time.Second
)

type scene struct {
	crashtable.Scene
	// firstTries has the delay of each contender.
	firstTries []time.Duration
	// holds has the length of the first turns. The driver chooses where it is 0, and after those.
	holds []time.Duration
	// turns is how many the scene has at least.
	turns int
	// impatient lists further goroutines.
	impatient []impatient
	// alone keeps the other processes away from the first one's turns, unless a fault fires.
	alone bool
	spans func(*driver) []crashtable.Span
}

// impatient is a goroutine that asks once, and gives up if it has to wait for too long.
type impatient struct {
	process      string
	at, patience time.Duration
}

// racing lets two contenders race for the free lock, which shows an acquisition that is not atomic.
// Under a fault that would look like an expired lease.
var racing = []time.Duration{stagger, stagger, 2 * stagger}

// withoutScene is the workload of the general search.
func (c Claims) withoutScene() *scene {
	return &scene{firstTries: racing, holds: []time.Duration{0, c.longestHold()}, turns: 4}
}

func newScene(name string, spans func(*driver) []crashtable.Span, windows ...string) scene {
	return scene{Scene: crashtable.Scene{Name: name, Windows: windows}, firstTries: racing, turns: 2, spans: spans}
}

func (c Claims) scenes() []scene {
	long := newScene("long-hold", (*driver).holdSpans, holding)
	long.holds = []time.Duration{c.longestHold()}
	// A holder that had to wait may have got the lock by other code than one that found it free.
	waited := newScene("hold-after-wait", (*driver).holdSpans, holding)
	waited.holds = []time.Duration{0, c.longestHold()}
	scenes := []scene{newScene("turns", (*driver).turnSpans, acquiring, holding, releasing), long, waited}
	if c.SharedClient {
		scenes = append(scenes, newScene("start-up", (*driver).startSpans, atStartUp), c.giveUp(), c.siblings())
	}
	if c.KeepsLock {
		// An error of one renewal may have to add up over many before it costs the lease.
		endures := newScene("many-renewals", (*driver).renewalSpans, inLongHold)
		endures.holds = []time.Duration{cmp.Or(c.LongestHold, 10*c.Recovery)}
		scenes = append(scenes, endures)
	}
	return scenes
}

// giveUp has three goroutines that give up unless they get the lock soon. The first finds it free,
// so it gives up only under a fault. One waits in front of a goroutine of its own process, and one
// beside the holder.
func (c Claims) giveUp() scene {
	hold := min(shortHold, c.longestHold())
	s := newScene("give-up", (*driver).giveUpSpans, givingUp)
	s.firstTries = []time.Duration{stagger + 2*hold, stagger + hold/4, stagger + hold/3}
	s.impatient = []impatient{
		{contenders[0], stagger, hold / 2},
		{contenders[1], stagger + hold/8, hold / 2},
		{contenders[0], stagger + hold/6, hold / 4},
	}
	return s
}

// siblings has a goroutine that waits while another of its process renews the lock, and then
// releases it. No rival asks, since its turn could wake a waiter that has missed the release.
func (c Claims) siblings() scene {
	hold := min(shortHold, c.longestHold())
	s := newScene("siblings", (*driver).siblingSpans, handingOn)
	s.firstTries = []time.Duration{stagger + hold/4, stagger, stagger}
	s.impatient = []impatient{{contenders[0], stagger, hold / 2}}
	s.holds = []time.Duration{c.longestHold()}
	s.alone = true
	return s
}

// subject describes the table of the scenes.
func (c Claims) subject(scenes []scene) crashtable.Subject {
	subject := crashtable.Subject{
		Title: "lock", Guarantees: c.guarantees(), Invariants: c.invariants(), Grammar: c.grammar(),
		Rules:  history.Rules{Recovery: c.Recovery, CallTimeout: c.CallTimeout, Latency: c.latency(), Fair: c.SharedClient},
		Safety: c.safety(), Liveness: []history.Checker{history.Free}, Manners: append(slices.Clone(history.Manners), history.Released),
		Workers: [][]string{contenders}, Helpers: []string{observer}, CrashIn: holding, OutageIn: holding,
	}
	for _, s := range scenes {
		subject.Scenes = append(subject.Scenes, s.Scene)
	}
	return subject
}

func span(window string, shape crashtable.Shape, t *turn, from, to crashtable.Moment) crashtable.Span {
	return crashtable.Span{Window: window, Shape: shape, Process: t.Process, From: from, To: to}
}

// spans has none for a scene that an accepted violation has cut short.
func (d *driver) spans() []crashtable.Span {
	if len(d.turns) == 0 {
		return nil
	}
	return d.scene.spans(d)
}

// turnSpans follows the first two turns. One finds the lock free, and the other has to wait for it.
func (d *driver) turnSpans() []crashtable.Span {
	var spans []crashtable.Span
	for _, t := range d.turns[:min(2, len(d.turns))] {
		spans = append(spans, span(acquiring, crashtable.Leading, t, t.op.Submitted, t.hold.Begin), span(releasing, crashtable.Trailing, t, t.hold.End, t.returned))
	}
	return spans
}

// holdSpans follows the long turn, which is the last one whose length the scene sets.
func (d *driver) holdSpans() []crashtable.Span {
	if len(d.turns) < len(d.scene.holds) {
		return nil
	}
	t := d.turns[len(d.scene.holds)-1]
	return []crashtable.Span{span(holding, crashtable.During, t, t.hold.Begin, t.hold.End), span(releasing, crashtable.Trailing, t, t.hold.End, t.returned)}
}

func (d *driver) startSpans() []crashtable.Span {
	t := d.asks[0]
	return []crashtable.Span{span(atStartUp, crashtable.Starting, t, crashtable.Moment{}, t.op.Submitted)}
}

func (d *driver) giveUpSpans() []crashtable.Span {
	first := d.turns[0]
	spans := []crashtable.Span{span(givingUp, crashtable.Leading, first, first.op.Submitted, first.hold.Begin)}
	if i := slices.IndexFunc(d.asks, func(t *turn) bool { return t.gaveUp.Event != 0 && t.Process != first.Process }); i >= 0 {
		t := d.asks[i]
		spans = append(spans, span(givingUp, crashtable.Leading, t, t.op.Submitted, t.gaveUp), span(givingUp, crashtable.Trailing, t, t.gaveUp, t.returned))
	}
	return spans
}

// siblingSpans has the release of the first goroutine, and the calls by which the second follows.
func (d *driver) siblingSpans() []crashtable.Span {
	first := d.turns[0]
	spans := []crashtable.Span{span(handingOn, crashtable.Trailing, first, first.hold.End, first.returned)}
	if len(d.turns) > 1 {
		second := d.turns[1]
		spans = append(spans, span(handingOn, crashtable.Leading, second, first.hold.End, second.hold.Begin))
	}
	for i := range spans {
		spans[i].Effort = crashtable.FewCalls
	}
	return spans
}

func (d *driver) renewalSpans() []crashtable.Span {
	t := d.turns[0]
	held := span(inLongHold, crashtable.During, t, t.hold.Begin, t.hold.End)
	held.Effort = crashtable.OnlyLatency
	return []crashtable.Span{held}
}
