package bench

// The service's data: the collections of the bench's databases, and its calls to outside services.
// A bench lists them after each trial, and undoes the trial's writes before the next.

import (
	"maps"
	"regexp"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/chaos/enginejournal"
	"github.com/fencepost-sim/fencepost/internal/chaos/history"
	"github.com/fencepost-sim/fencepost/internal/chaos/rig"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// collections returns those that the programs have created.
func (b *Bench) collections() ([]string, error) {
	names, err := b.run.Database.Collections(b.run.Context)
	return slices.DeleteFunc(names, func(name string) bool { return name == enginejournal.MarkCollection }), err
}

// takeBaseline keeps what the workers have written at their start.
func (b *Bench) takeBaseline() error {
	names, err := b.collections()
	if err != nil {
		return err
	}
	b.baseline = map[string]rig.Documents{}
	for _, name := range names {
		b.baseline[name], err = b.run.Database.List(b.run.Context, name)
		if err != nil {
			return err
		}
	}
	return nil
}

// HasOwnJobs reports whether the workers have added documents to the jobs at their start, as they
// do to schedule a recurring one.
func (b *Bench) HasOwnJobs() bool { return len(b.baseline[b.Queue().Jobs]) > 0 }

// listData lists all that is compared. Its times count from the start of the bench, since that is
// when the workers may have written some of the documents.
func (b *Bench) listData() (history.Data, error) {
	r := b.run
	data := history.Data{
		Listing: outcome.Listing{Start: r.Began, Lasted: r.Now() + publisherSkew, Records: r.Provider.Effects()},
		Sources: r.WrittenSources(), Unlisted: b.profile.idleCalls.Sorted(), Due: map[string]time.Duration{},
		Relations: r.Provider.Relations(),
	}
	names, err := b.collections()
	if err != nil {
		return data, err
	}
	for _, name := range names {
		if !r.IsCompared(state.Safe(name)) {
			continue
		}
		if err := b.addCollection(&data, name); err != nil {
			return data, err
		}
	}
	data.Sources = slices.DeleteFunc(data.Sources, func(source string) bool { return slices.Contains(data.Unlisted, source) })
	slices.Sort(data.Sources)
	data.Sources = slices.Compact(data.Sources)
	return data, nil
}

func (b *Bench) addCollection(data *history.Data, name string) error {
	r, source := b.run, state.Safe(name)
	listed, err := r.Database.List(r.Context, name)
	if err != nil {
		return err
	}
	if listed == nil {
		data.Unlisted = append(data.Unlisted, source)
	}
	b.expiring.addExpired(source, listed)
	for _, id := range slices.Sorted(maps.Keys(listed)) {
		if err := b.addDocument(data, source, listed[id]); err != nil {
			return err
		}
	}
	expiries, err := r.Database.TTLFields(r.Context, name)
	for _, field := range expiries {
		delete(data.Due, source+"."+field)
	}
	return err
}

// longWord matches what may be the resume token of a change stream.
var longWord = regexp.MustCompile(`[0-9A-Za-z+/=]{16,}`)

// addDocument masks each resume token that a worker has stored, since no two runs have the same.
func (b *Bench) addDocument(data *history.Data, source string, stored bson.Raw) error {
	text, err := bson.MarshalExtJSON(stored, false, false)
	if err != nil {
		return err
	}
	record := state.New(state.Document, source)
	record.Set("", longWord.ReplaceAllStringFunc(string(text), func(word string) string {
		if b.run.IsResumeToken(word) {
			return "a resume token"
		}
		return word
	}))
	data.Records = append(data.Records, record)
	data.Sources = append(data.Sources, source)
	now := b.run.Clock.Now().Add(b.run.Skew)
	fields, err := stored.Elements()
	for _, field := range fields {
		if date, ok := field.Value().TimeOK(); ok && date.After(now) {
			data.Due[source+"."+field.Key()] = date.Sub(now)
		}
	}
	return err
}

// undoWrites brings the collections back to the baseline, and makes the provider forget its calls.
func (b *Bench) undoWrites() error {
	r := b.run
	r.Provider.Reset()
	b.expiring.reset()
	names, err := b.collections()
	if err != nil {
		return err
	}
	for _, name := range names {
		before, existed := b.baseline[name]
		if (existed && before == nil) || !b.isUndone(state.Safe(name)) {
			continue
		}
		if err := r.Database.Restore(r.Context, name, before); err != nil {
			return err
		}
	}
	return nil
}

// isUndone reports whether a collection is reset between trials. One in which idle workers keep
// their leases is not, unless it has the publisher's jobs too, whose IDs may be fixed.
func (b *Bench) isUndone(source string) bool {
	q := b.Queue()
	return (!q.IsProtocol() && b.run.IsPublished(source)) || (b.run.IsCompared(source) && !q.IsRestless(source))
}
