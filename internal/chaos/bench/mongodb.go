package bench

// MongoDB as a stores.Store.

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"regexp"
	"sync"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/chaos/enginejournal"
	"github.com/fencepost-sim/fencepost/internal/chaos/history"
	"github.com/fencepost-sim/fencepost/internal/chaos/mongocmd"
	"github.com/fencepost-sim/fencepost/internal/chaos/player"
	"github.com/fencepost-sim/fencepost/internal/core/state"
)

type mongoStore struct {
	run *player.Run
	// collections has the name of each source, which lacks the characters that are unsafe to print.
	collections sync.Map
}

func (m *mongoStore) Sources(ctx context.Context) (sources []string, err error) {
	names, err := m.run.Database.Collections(ctx)
	for _, name := range names {
		if name != enginejournal.MarkCollection {
			sources = append(sources, state.Safe(name))
			m.collections.Store(state.Safe(name), name)
		}
	}
	return sources, err
}

func (m *mongoStore) collection(source string) string {
	stored, _ := m.collections.Load(source)
	name, _ := stored.(string)
	return cmp.Or(name, source)
}

func (m *mongoStore) List(ctx context.Context, source string, target any, last map[string]history.Record) (map[string]history.Record, error) {
	all, err := m.run.Database.List(ctx, m.collection(source), target)
	if all == nil {
		return nil, err
	}
	listed := map[string]history.Record{}
	for _, stored := range all {
		var id any
		if err := stored.Lookup("_id").Unmarshal(&id); err != nil {
			return nil, err
		}
		key := mongocmd.KeyOf(id)
		listed[key] = last[key]
		if bytes.Equal(last[key].Stored, stored) {
			continue
		}
		if listed[key], err = m.decode(history.RecordID{Source: source, Key: key}, stored); err != nil {
			return nil, err
		}
	}
	return listed, nil
}

// longWord matches what may be the resume token of a change stream.
var longWord = regexp.MustCompile(`[0-9A-Za-z+/=]{16,}`)

// decode masks each resume token that a worker has stored, since no two runs have the same.
func (m *mongoStore) decode(id history.RecordID, stored bson.Raw) (history.Record, error) {
	record := history.Record{RecordID: id, Stored: stored, Fields: map[string]string{}, Dates: map[string]time.Time{}}
	text, err := bson.MarshalExtJSON(stored, false, false)
	var fields map[string]json.RawMessage
	if err == nil {
		err = json.Unmarshal(text, &fields)
	}
	for name, value := range fields {
		record.Fields[name] = longWord.ReplaceAllStringFunc(string(value), func(word string) string {
			if m.run.IsResumeToken(word) {
				return "a resume token"
			}
			return word
		})
		if date, ok := stored.Lookup(name).TimeOK(); ok {
			record.Dates[name] = date
		}
	}
	return record, err
}

func (m *mongoStore) Restore(ctx context.Context, source string, deleted, stored []history.Record) error {
	documents := func(records []history.Record) (all []bson.Raw) {
		for _, record := range records {
			all = append(all, record.Stored)
		}
		return all
	}
	return m.run.Database.Restore(ctx, m.collection(source), documents(deleted), documents(stored))
}

func (m *mongoStore) Expiries(ctx context.Context, source string) ([]string, error) {
	return m.run.Database.TTLFields(ctx, m.collection(source))
}
