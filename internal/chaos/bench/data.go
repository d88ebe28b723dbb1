package bench

// The service's data. A bench asks the store what each write has changed. So it knows which records
// the jobs of a trial have touched, lists those afterwards, and restores them before the next.

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fencepost-sim/fencepost/internal/chaos/history"
	"github.com/fencepost-sim/fencepost/internal/chaos/player"
	"github.com/fencepost-sim/fencepost/internal/chaos/stores"
	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// records follows the data of a store.
type records struct {
	store stores.Store
	// turn lets one write run at a time, so that each change has its author.
	turn            chan struct{}
	hasTransactions atomic.Bool
	inTransactions  sync.Map // the sources that some transaction has written

	mu    sync.Mutex
	known map[string]map[string]history.Record // by source; nil if it is too large to list
	// touched has the records that the load has changed, each as it was before, or nil if it is
	// new.
	touched map[history.RecordID]*history.Record
	// expired has those of them that the store has deleted by itself. They count as they last were,
	// since a trial with a fault lasts longer than one without.
	expired map[history.RecordID]history.Record
	// ofHandlers has the sources that the load's steps have changed apart from the queue.
	ofHandlers map[string]bool
}

func newRecords(store stores.Store) *records {
	return &records{
		store: store, turn: make(chan struct{}, 1), known: map[string]map[string]history.Record{}, ofHandlers: map[string]bool{},
		touched: map[history.RecordID]*history.Record{}, expired: map[history.RecordID]history.Record{},
	}
}

// takeTurn waits for the earlier writes. A write may wait for a transaction's lock, and must not
// keep that transaction from its commit, so a turn also ends by itself.
func (d *records) takeTurn() (done func()) {
	limit := 5 * time.Second
	if d.hasTransactions.Load() {
		limit = 250 * time.Millisecond
	}
	d.turn <- struct{}{}
	release := sync.OnceFunc(func() { <-d.turn })
	timer := time.AfterFunc(limit, release)
	return func() {
		timer.Stop()
		release()
	}
}

// isTracked is false for what the invariants judge, and under a load that no two runs share.
func (b *Bench) isTracked(source string) bool {
	return b.service.Load == "" && !b.service.IsBuiltIn() && !b.IsOfProtocol(source)
}

// Send implements player.Director.
func (b *Bench) Send(p *player.Process, step *history.Step, send func()) {
	r, d := b.run, b.records
	isTracked := step.Writes && b.isTracked(step.Collection)
	isVisible := isTracked && (!step.InTransaction || step.Name == history.Commit)
	if step.InTransaction {
		d.hasTransactions.Store(true)
	}
	if step.InTransaction && isTracked && !isVisible {
		d.inTransactions.Store(step.Collection, true)
	}
	if isVisible {
		waited := r.Clock.Busy()
		defer d.takeTurn()()
		waited()
	}
	send()
	step.Process = p.Name
	var before map[history.RecordID]*history.Record
	if isVisible && (step.Changes || step.Fails) { // a batch may fail halfway
		defer r.Clock.Busy()()
		before = b.findChanges(step)
	}
	if isTracked && step.Changes && len(step.Changed) == 0 && !step.IsWide {
		id := history.RecordID{Source: step.Collection, Key: step.ID}
		claimed := history.Change{RecordID: id, Creates: step.Creates}
		if before == nil { // the store was not asked
			claimed.Fields = step.Fields
		}
		step.Changed = []history.Change{claimed}
	}
	b.stage.Load().label(p, step)
	if !step.IsBackground {
		d.mu.Lock()
		d.touch(before)
		d.mu.Unlock()
	}
	b.Record(p, *step)
}

// findChanges fills in what a step has changed, and returns those records as they were.
func (b *Bench) findChanges(step *history.Step) (before map[history.RecordID]*history.Record) {
	r, d := b.run, b.records
	sources := []string{step.Collection}
	if step.Name == history.Commit {
		sources = nil
		for source := range d.inTransactions.Range {
			sources = append(sources, source.(string))
		}
	} else if step.IsWide {
		var err error
		sources, err = b.sources()
		r.Fail(err)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, source := range sources {
		if known, ok := d.known[source]; ok && known == nil {
			continue
		}
		if before == nil {
			before = map[history.RecordID]*history.Record{}
		}
		changes, err := d.refresh(r.Context, source, step, before)
		r.Fail(err)
		step.Changed = append(step.Changed, changes...)
	}
	step.Changes = step.Changes || len(step.Changed) > 0
	return before
}

func (b *Bench) sources() ([]string, error) {
	all, err := b.records.store.Sources(b.run.Context)
	return slices.DeleteFunc(all, func(source string) bool { return !b.isTracked(source) }), err
}

// refresh lists a source after a step, returns what has changed, and adds those records to before.
// A record that is gone has expired, unless the step may have deleted it. It needs the lock.
func (d *records) refresh(ctx context.Context, source string, step *history.Step, before map[history.RecordID]*history.Record) (changes []history.Change, err error) {
	last := d.known[source]
	now, err := d.store.List(ctx, source, step.Target, last)
	switch {
	case err != nil:
		return nil, err
	case step.Target == nil || last == nil:
		d.known[source] = now
	default:
		all := last
		last = map[string]history.Record{}
		if was, existed := all[step.ID]; existed {
			last[step.ID] = was
		}
		delete(all, step.ID)
		maps.Copy(all, now)
	}
	if now == nil {
		return nil, nil
	}
	for key, is := range now {
		switch was, existed := last[key]; {
		case !existed:
			changes = append(changes, creationOf(is))
			before[is.RecordID] = nil
			delete(d.expired, is.RecordID)
		case !bytes.Equal(was.Stored, is.Stored):
			changes = append(changes, updateOf(was, is))
			before[is.RecordID] = &was
		}
	}
	for key, was := range last {
		_, exists := now[key]
		_, isTouched := d.touched[was.RecordID]
		switch {
		case exists:
		case step.Deletes || step.IsWide:
			changes = append(changes, history.Change{RecordID: was.RecordID, Deletes: true, IsElement: was.IsElement})
			before[was.RecordID] = &was
		case isTouched:
			d.expired[was.RecordID] = was
		}
	}
	return changes, nil
}

// touch needs the lock.
func (d *records) touch(before map[history.RecordID]*history.Record) {
	for id, was := range before {
		if _, ok := d.touched[id]; !ok {
			d.touched[id] = was
		}
	}
}

func updateOf(was, is history.Record) history.Change {
	c := history.Change{RecordID: is.RecordID, Fields: differingFields(was, is), IsElement: is.IsElement, Moves: map[string]int{}}
	for _, field := range c.Fields {
		from, fromErr := strconv.ParseFloat(was.Fields[field], 64)
		to, toErr := strconv.ParseFloat(is.Fields[field], 64)
		if fromErr == nil && toErr == nil {
			c.Moves[field] = cmp.Compare(to, from)
		}
		if statusWord.MatchString(was.Fields[field]) && statusWord.MatchString(is.Fields[field]) && !state.SecretName.MatchString(field) {
			c.Transitions = append(c.Transitions, state.General(field)+"="+strings.Trim(is.Fields[field], `"`))
		}
	}
	return c
}

func differingFields(was, is history.Record) (fields []string) {
	for field, value := range is.Fields {
		if was.Fields[field] != value {
			fields = append(fields, field)
		}
	}
	for field := range was.Fields {
		if _, ok := is.Fields[field]; !ok {
			fields = append(fields, field)
		}
	}
	slices.Sort(fields)
	return fields
}

var (
	// constantWord matches a value that says what kind of record this is, and idValue one that may
	// be the key of another.
	constantWord = regexp.MustCompile(`^"[A-Za-z_. -]{1,24}"$`)
	idValue      = regexp.MustCompile(`[\w-]{6,64}`)
	// statusWord matches a value that may be a part of a step's name.
	statusWord = regexp.MustCompile(`^"([a-z_]{2,20}|[A-Z_]{2,12})"$`)
)

func creationOf(r history.Record) history.Change {
	c := history.Change{RecordID: r.RecordID, Creates: true, IsElement: r.IsElement, Fields: slices.Sorted(maps.Keys(r.Fields))}
	shape := []string{r.Source}
	for _, field := range c.Fields {
		shape = append(shape, field+constantWord.FindString(r.Fields[field]))
		c.Values = append(c.Values, idValue.FindString(r.Fields[field]))
	}
	c.Shape = strings.Join(shape, " ")
	return c
}

// listData lists the records that the load has touched, and those that it touches without faults.
// Its times count from the start of the bench, when the workers may have written some of them.
func (b *Bench) listData() (history.Data, error) {
	r, d, q := b.run, b.records, b.Queue()
	data := history.Data{
		Start: r.Began, Lasted: r.Now() + publisherSkew, Calls: r.Provider.Effects(), Relations: r.Provider.Relations(),
		Due: map[string]time.Duration{},
	}
	if b.service.Load != "" {
		data.Unlisted = r.WrittenSources()
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	add := func(record history.Record) {
		was, isTouched := d.touched[record.RecordID]
		record.IsOfLoad = isTouched && was == nil
		if r.IsCompared(record.Source) && (isTouched || q.Touches(record.RecordID)) {
			data.Records = append(data.Records, record)
		}
		_, expires := record.Fields[stores.ExpiryField]
		isOfRecovery := isTouched && q.IsRelayed && !q.IsUsual(record.Source) && (expires || (record.IsElement && !d.ofHandlers[record.Source]))
		if isOfRecovery && !slices.Contains(data.OfRecovery, record.Source) {
			data.OfRecovery = append(data.OfRecovery, record.Source)
		}
	}
	for source, listed := range d.known {
		if listed == nil && r.IsCompared(source) {
			data.Unlisted = append(data.Unlisted, source)
		}
		for _, record := range listed {
			add(record)
		}
	}
	for _, record := range d.expired {
		add(record)
	}
	slices.SortFunc(data.Records, func(a, b history.Record) int {
		return cmp.Or(cmp.Compare(a.Source, b.Source), cmp.Compare(a.Key, b.Key))
	})
	return data, b.addDue(&data)
}

// addDue adds the dates of the jobs that lie in the future.
func (b *Bench) addDue(data *history.Data) error {
	jobs, now := b.Queue().Jobs, b.run.Clock.Now().Add(b.run.Skew)
	for _, record := range data.Records {
		for field, date := range record.Dates {
			if record.Source == jobs && date.After(now) {
				data.Due[jobs+"."+field] = date.Sub(now)
			}
		}
	}
	if len(data.Due) == 0 {
		return nil
	}
	expiries, err := b.records.store.Expiries(b.run.Context, jobs)
	for _, field := range expiries {
		delete(data.Due, jobs+"."+field)
	}
	return err
}

// undoWrites restores what the last load has touched, and makes the provider forget its calls.
func (b *Bench) undoWrites() error {
	ctx, d := b.run.Context, b.records
	b.run.Provider.Reset()
	sources, err := b.sources()
	if err != nil {
		return err
	}
	defer d.takeTurn()()
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, source := range sources {
		var deleted, stored []history.Record
		for id, was := range d.touched {
			switch is, exists := d.known[source][id.Key]; {
			case id.Source != source:
			case was != nil:
				stored = append(stored, *was)
			case exists:
				deleted = append(deleted, is)
			}
		}
		if err := d.store.Restore(ctx, source, deleted, stored); err != nil {
			return err
		}
		if d.known[source], err = d.store.List(ctx, source, nil, d.known[source]); err != nil {
			return err
		}
	}
	clear(d.touched)
	clear(d.expired)
	clear(d.ofHandlers)
	return nil
}
