package simtest

// Options.Prepare: one fault-free run, whose disks and stores every other run starts from.

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/diagnose"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/text/notes"
	"github.com/fencepost-sim/fencepost/internal/core/world"
	store "github.com/fencepost-sim/fencepost/internal/core/world/backend"
	"github.com/fencepost-sim/fencepost/internal/core/world/simdisk"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
	"github.com/fencepost-sim/fencepost/simtest/internal/plugin"
)

// preparationSeed is fixed, so that a printed seed and plan replay whatever the search's seed was.
// No search uses it, or else a run would generate the same random IDs as the preparation.
const preparationSeed = 0xfe9ce9057fe9ce90

// preparation is what Options.Prepare or an application's first start has left. After its run it is
// read-only.
type preparation struct {
	once sync.Once
	err  error
	// name is for errors. unsaved is that of saving.
	name    string
	unsaved error

	end       time.Time
	disks     map[string]*simdisk.Image // by process
	documents func(plugin.World) error  // restores those of MongoDB
	stores    map[string]store.Restore  // by address
	limits    []notes.Note
}

// sharingPreparation returns options whose copies all use one run of Prepare, and one first start.
func (o Options) sharingPreparation() Options {
	if o.Prepare != nil && o.prepared == nil {
		o.prepared = newPreparation("Options.Prepare")
	}
	if o.firstStart == nil {
		o.firstStart = newPreparation("the first start")
	}
	return o
}

func newPreparation(name string) *preparation {
	return &preparation{name: name, unsaved: errors.New("it has not come to its end"), stores: map[string]store.Restore{}}
}

// start returns the wall clock at the beginning of a run.
func (o Options) start() time.Time {
	if o.prepared == nil {
		return startTime
	}
	return o.prepared.end.Truncate(time.Second).Add(time.Second)
}

// startOf returns the wall clock at the beginning of a recorded run.
func startOf(j *journal.Journal) time.Time {
	i := slices.IndexFunc(j.Events, func(e journal.Event) bool { return e.Kind == journal.RunStarted })
	if i < 0 {
		return startTime
	}
	return time.UnixMilli(j.Events[i].Data.(*journal.Start).Clock).UTC()
}

// prepared runs Options.Prepare unless that is done, and returns the subject that starts from it.
func (s subject) prepared() (subject, error) {
	s.options = s.options.sharingPreparation()
	p := s.options.prepared
	if p == nil {
		return s, nil
	}
	p.once.Do(func() {
		if err := p.run(s.options); err != nil {
			p.err = fmt.Errorf("%w: Options.Prepare: %s", ErrInvalid, strings.TrimPrefix(err.Error(), ErrInvalid.Error()+": "))
		}
	})
	return s, p.err
}

// startingAs returns the subject of one run of an application, which may save its first start, or
// begin from that.
func (s subject) startingAs(start crashtable.Start) subject {
	switch start {
	case crashtable.Saving:
		s.build = s.options.firstStart.saving(s.build)
	case crashtable.Resumed:
		s.options.prepared = s.options.firstStart
		s.build = withoutSeeding(s.build)
	}
	return s
}

// withoutSeeding returns a build function for stores that have its prior state already. Only the
// calls that return nothing can be left out, so another one may still fail on a duplicate.
func withoutSeeding(build func(*World)) func(*World) {
	return func(w *World) {
		w.stores.isSeeded = true
		defer func() {
			w.stores.isSeeded = false
			if failure := recover(); failure != nil {
				w.refuse(fmt.Errorf("the world cannot be built on its own prior state: %v", failure))
			}
		}()
		build(w)
	}
}

// restoring returns a build function that begins with what was saved. p may be nil.
func (p *preparation) restoring(build func(*World)) func(*World) {
	if p == nil {
		return build
	}
	return func(w *World) {
		if p.unsaved != nil {
			w.refuse(fmt.Errorf("%s: %w", p.name, p.unsaved))
		}
		p.restore(w)
		build(w)
		p.checkClaimed(w)
	}
}

// saving returns a build function whose world is saved at its end.
func (p *preparation) saving(build func(*World)) func(*World) {
	return func(w *World) {
		restore := w.stores.attaching
		w.stores.attaching = func(server store.Store, address string) store.Store {
			if restore != nil {
				server = restore(server, address)
			}
			return closing{server, func() { p.unsaved = errors.Join(p.unsaved, p.saveStore(server, address)) }}
		}
		build(w)
		w.Finally("the preparation can be saved", func() error {
			p.unsaved = p.save(w)
			return nil
		})
	}
}

func (p *preparation) run(o Options) error {
	options := Options{Isolate: o.Isolate, IsolateAll: o.IsolateAll, Lease: o.Lease, Accept: o.Accept}
	if o.Limit > ordinaryLimit { // a shorter one is meant for the workload
		options.Limit = o.Limit
	}
	plain := unsupervisedSubject(options, o.Prepare).replaying(nil)
	saving := plain
	saving.build = p.saving(o.Prepare)
	outcome, err := saving.Run(faults.Plan{}, preparationSeed, world.Hooks{})
	if err != nil || len(outcome.Violations) == 0 {
		return cmp.Or(err, p.unsaved)
	}
	var text strings.Builder
	_ = writeFailureTimeline(&text, &finding.Failure{Subject: plain, Outcome: outcome, Violation: outcome.Violations[0]}, maxLines) // cannot fail
	return fmt.Errorf("it fails without any fault: %s\n\n%s", outcome.Violations[0], &text)
}

// closing calls a function before its store is closed.
type closing struct {
	store.Store
	before func()
}

func (c closing) Close() {
	c.before()
	c.Store.Close()
}

func (p *preparation) saveStore(server store.Store, address string) (err error) {
	saver, can := server.(store.Saver)
	if !can || address == "" {
		return fmt.Errorf("the store at %q cannot be carried over to other runs; fill it in the function that builds them", address)
	}
	if p.stores[address], err = saver.Save(); err != nil {
		return fmt.Errorf("the store at %s: %w", address, err)
	}
	return nil
}

// save keeps all but the attached stores, whose sessions are still open.
func (p *preparation) save(w *World) (err error) {
	j := w.core.Journal()
	if slices.ContainsFunc(j.Events, func(e journal.Event) bool { return e.Kind == journal.EngineOpened || e.Kind == journal.GuardOpened }) {
		return errors.New("it opens an engine or a guard, whose invariants must see their whole history; open them in the runs")
	}
	if w.until == nil && w.Now() >= w.limit() { // with Until, that is a violation
		clues := diagnose.LastError(j)
		if count := len(j.Output); count > 0 {
			clues += diagnose.LastOutput(j, j.Output[count-1].Process)
		}
		return fmt.Errorf("a main function had not succeeded after %v, and no World.Until says when the work is done%s", w.limit(), clues)
	}
	p.end, p.limits, p.documents = time.Now(), w.limits, w.plugin.Save()
	p.disks, err = w.storage.Images()
	return err
}

// restore precedes the test's build function, which can therefore change what was prepared.
func (p *preparation) restore(w *World) {
	w.limits = append(w.limits, p.limits...)
	err := p.documents(w.plugin)
	load := func() {
		for _, host := range slices.Sorted(maps.Keys(p.disks)) {
			err = errors.Join(err, w.storage.Disk(host).Load(p.disks[host]))
		}
	}
	if simos.Available() {
		simos.Detached(load)
	} else {
		load()
	}
	if err != nil {
		w.refuse(fmt.Errorf("%s: %w", p.name, err))
	}
	w.stores.attaching = func(server store.Store, address string) store.Store {
		if restore := p.stores[address]; restore != nil {
			if simos.Detached(func() { err = restore(server) }); err != nil {
				w.refuse(fmt.Errorf("%s: the store at %s: %w", p.name, address, err))
			}
		}
		return server
	}
}

// checkClaimed catches a misspelled name or address, by which a run would start empty.
func (p *preparation) checkClaimed(w *World) {
	for _, host := range slices.Sorted(maps.Keys(p.disks)) {
		if file, names := p.disks[host].LastingFile(), w.core.Journal().Processes; file != "" && !slices.Contains(names, host) {
			w.refuse(fmt.Errorf("%s leaves %s on the disk of %q, but the world has only %q; "+
				"use the same name, or put what no run needs into /tmp", p.name, file, host, names))
		}
	}
	for _, address := range slices.Sorted(maps.Keys(p.stores)) {
		if !slices.Contains(w.stores.addresses, address) {
			w.refuse(fmt.Errorf("%s has a store at %s, but the world adds none at that address", p.name, address))
		}
	}
}
