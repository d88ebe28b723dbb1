package sweep

// What a sweep reads from a journal.

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
	"github.com/fencepost-sim/fencepost/internal/core/search"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
	"github.com/fencepost-sim/fencepost/internal/protocol/sizes"
)

// A step is a point of the protocol, as one kind of task reaches it.
type step struct {
	task, point, command string
	batch                bool       // it writes several documents
	crossed              sizes.Name // the size that the task has just crossed, in a small load
}

// A site approximates a path through the engine's code.
type site struct {
	step
	previous string // the task's previous point
	matched  bool   // the command found or wrote a document
}

// A visit is one call at a site.
type visit struct {
	search.Site
	site     site
	subjects []string // of its writes
}

// A write is a change of a document.
type write struct {
	point      string
	subject    string // the event that the document is about, or else its own ID
	task, step int
	at         time.Duration
}

func writesIn(j *journal.Journal) (all []write) {
	for i := range j.Events {
		if event := &j.Events[i]; event.Kind == journal.Wrote {
			w := event.Data.(*journal.Write)
			subject := cmp.Or(document.Text(w.Document, "eventId"), w.Key)
			all = append(all, write{point: w.Point, subject: subject, task: event.Task, step: event.Step, at: event.Time})
		}
	}
	return all
}

// taskKinds names each task without its number or ID.
func taskKinds(j *journal.Journal) map[int]string {
	kinds := map[int]string{}
	for i := range j.Events {
		if event := &j.Events[i]; event.Kind == journal.TaskStarted {
			kind, _, _ := strings.Cut(event.Data.(*journal.Task).Name, " ")
			kinds[event.Task] = strings.TrimRight(kind, "0123456789")
		}
	}
	return kinds
}

// visitsIn lists the calls and handler steps of a run, in order.
func visitsIn(j *journal.Journal, writes []write) (visits []visit) {
	kinds := taskKinds(j)
	latest := map[int]int{} // by task: an index of visits
	sites := search.Sites(j.Core())
	visits = make([]visit, 0, len(sites))
	for _, at := range sites {
		// A task has one call at a time, so its writes up to here belong to its previous visit.
		for ; len(writes) > 0 && writes[0].step <= at.Step; writes = writes[1:] {
			if i, ok := latest[writes[0].task]; ok {
				visits[i].add(writes[0])
			}
		}
		v := visit{Site: at, site: site{step: step{task: kinds[at.Task], point: at.Point}, matched: at.Documents > 0}}
		if at.Call {
			v.site.command = j.Events[at.Event].Data.(*journal.Command).Name
		}
		if i, ok := latest[at.Task]; ok {
			v.site.previous = visits[i].Point
		}
		latest[at.Task] = len(visits)
		visits = append(visits, v)
	}
	return visits
}

func (v *visit) add(w write) {
	if w.point != v.Point || !v.Has(operation.Writes) { // a late command has arrived
		return
	}
	v.subjects = append(v.subjects, w.subject)
	v.site.matched = true
	v.site.batch = len(v.subjects) > 1
}

// onePerSite keeps the first or the last visit of each site.
func onePerSite(visits []visit, last bool) (kept []visit) {
	indexes := map[site]int{}
	for _, v := range visits {
		i, seen := indexes[v.site]
		if !seen {
			indexes[v.site] = len(kept)
			kept = append(kept, v)
		} else if last {
			kept[i] = v
		}
	}
	return kept
}

// A landing is a moment at which a delay can end: just after a write by which the protocol has
// moved on. A random span seldom hits these, since many last for milliseconds.
type landing struct {
	point string
	span  time.Duration
}

// landings lists the first landing after each point, for a delay that begins at the visit. If the
// visit writes, only what happens to the same events or subscriptions counts.
func (v *visit) landings(writes []write) (all []landing) {
	add := func(l landing) {
		known := slices.ContainsFunc(all, func(other landing) bool { return other.point == l.point })
		if l.point != "" && !known && l.span < longestDelay {
			all = append(all, l)
		}
	}
	var last landing // of the writes at one instant, a delay can only end after all
	for _, w := range writes {
		related := len(v.subjects) == 0 || slices.Contains(v.subjects, w.subject)
		if w.step <= v.Step || !related || !movesOn(w.point) {
			continue
		}
		span := (w.at - v.Time).Truncate(time.Millisecond) + time.Millisecond
		if span > last.span {
			add(last)
		}
		last = landing{w.point, span}
	}
	add(last)
	return all
}

// movesOn leaves out the writes that only renew or tidy up. They would double the landings.
func movesOn(point string) bool {
	switch store.Point(point) {
	case protocol.AttemptHeartbeat, protocol.OrderHeartbeat, protocol.DiscoveryRenew, protocol.DiscoveryMark,
		protocol.DiscoveryRelease, protocol.OrderRelease, protocol.RetentionAttempts,
		protocol.CollectLease, protocol.CollectRenew, protocol.CollectRelease:
		return false
	}
	return true
}
