package simmongo

// The documents and indexes of a run, in whichever database its programs have chosen.

import (
	"cmp"
	"fmt"
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/sim"
)

func (w *run) Records() (records []state.Record, err error) {
	for _, database := range w.sim.Model().DatabaseNames() {
		for _, collection := range w.sim.Model().CollectionNames(database) {
			source := collection
			if database != sim.Database {
				source = database + "/" + collection
			}
			for _, document := range w.committed(database, collection) {
				text, err := bson.MarshalExtJSON(withoutAuditStart(document), false, false)
				if err != nil {
					return nil, err
				}
				record := state.New(state.Document, state.Safe(source))
				record.Set("", string(text))
				records = append(records, record)
			}
			records = append(records, w.listIndexes(database, collection, source)...)
			if options := w.sim.Model().CollectionOptions(database, collection); len(options) > 0 {
				record := state.New(state.Definition, state.Schema)
				record.Set(state.ObjectField, "options")
				record.Set("object_name", source)
				record.Set("object_text", fmt.Sprint(options))
				records = append(records, record)
			}
			if len(records) > state.MaxRecords {
				return nil, state.ErrTooLarge
			}
		}
	}
	return records, nil
}

// withoutAuditStart drops a field of the engine's subscriptions. The engine writes it at its first
// audit, so it only says how long a run has lasted.
func withoutAuditStart(document bson.D) bson.D {
	if !slices.ContainsFunc(document, func(field bson.E) bool { return field.Key == "auditVersion" }) {
		return document
	}
	return slices.DeleteFunc(slices.Clone(document), func(field bson.E) bool { return field.Key == "auditFrom" })
}

// listIndexes includes those that are still being built, since the server finishes them without
// their client.
func (w *run) listIndexes(database, collection, source string) (records []state.Record) {
	for _, description := range w.sim.Model().Indexes(database, collection) {
		record := state.Record{Kind: state.Definition, Source: state.Schema}
		record.Set("collection", source)
		for _, field := range description {
			switch field.Key {
			case "v":
			case "name":
				record.Set("index", fmt.Sprint(field.Value))
			case "key": // as text, since the order of the keys matters
				record.Set("definition", "on "+fmt.Sprint(field.Value))
			default:
				record.Set(field.Key, fmt.Sprint(field.Value))
			}
		}
		records = append(records, record)
	}
	return records
}

func (w *run) committed(database, collection string) []bson.D {
	documents, err := w.sim.Model().MajorityDocuments(database, collection)
	if err != nil { // its indexes are still being built
		return w.sim.Model().Documents(database, collection)
	}
	return documents
}

// databaseOf returns the database that Documents reads. A program that does not use the default one
// at all would otherwise seem to have stored nothing.
func (w *run) databaseOf(collection string) string {
	all := w.sim.Model().DatabaseNames()
	if slices.Contains(all, sim.Database) {
		return sim.Database
	}
	all = slices.DeleteFunc(all, func(name string) bool { return !slices.Contains(w.sim.Model().CollectionNames(name), collection) })
	if len(all) == 1 {
		return all[0]
	}
	if len(all) > 1 {
		w.test.Warn(fmt.Sprintf("simmongo.Documents has read nothing: the databases %q all have %s; choose one with simmongo.DocumentsIn", all, collection))
	}
	return sim.Database
}

// namespace is a collection that a check reads. Without a database, databaseOf chooses one at each
// read, so it can change while the program creates its collections.
type namespace struct{ database, collection string }

func (w *run) Collections() map[string]bool {
	used, existing := map[string]bool{}, w.sim.Model().DatabaseNames()
	for _, n := range w.checked {
		named, database := w.clients.DatabasesOf(n.collection), cmp.Or(n.database, sim.Database)
		candidates := []string{database}
		if n.database == "" && !slices.Contains(existing, sim.Database) {
			candidates = slices.Concat(existing, named)
		}
		uses := func(candidate string) bool {
			return slices.Contains(named, candidate) || slices.Contains(w.sim.Model().CollectionNames(candidate), n.collection)
		}
		name := fmt.Sprintf("%q in the database %q", n.collection, database)
		used[name] = used[name] || slices.Contains(w.seeded, n.collection) || slices.ContainsFunc(candidates, uses)
	}
	return used
}
