package mongosim

import (
	"cmp"
	"slices"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/agg"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/matcher"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

// collate compiles the collation of a request.
func (q *query) collate(request *Request) (err error) {
	if q.at.Collation, err = bsonval.ParseCollation(request.Collation); q.at.Collation == nil || err != nil {
		return err
	}
	if found := textComparisonInFilter(request.Filter); found != "" {
		return mongoerr.Unmodelled(found + " in $expr with a collation")
	}
	return nil
}

// findCollated is find with a collation. It scans the whole collection, because indexes without the
// collation cannot serve it.
func (c *collection) findCollated(q *query) ([]*record, error) {
	rules := q.at.Collation
	filter, err := matcher.FoldCondition(rules, &q.filter)
	if err != nil {
		return nil, err
	}
	w := &collector{q: q, sorted: len(q.sort) > 0 || c.seed != 0 && q.natural == 0}
	err = c.visit(access{backward: q.natural < 0}, &Plan{}, func(r *record) (bool, error) {
		folded := rules.Document(r.document)
		ok, err := filter.Matches(r.document, folded, q.at)
		if !ok || err != nil {
			return true, err
		}
		return w.add(&record{document: folded, sequence: r.sequence, tiebreak: r.tiebreak, counterpart: r})
	})
	if err != nil {
		return nil, err
	}
	found := w.result()
	for i := range found {
		found[i] = found[i].counterpart
	}
	return found, nil
}

// collationSensitive lists the operators whose results depend on a collation.
var collationSensitive = []string{
	"$eq", "$ne", "$gt", "$gte", "$lt", "$lte", "$cmp", "$in", "$max", "$min", "$maxN", "$minN", "$addToSet", "$setUnion", "$setEquals",
	"$setIntersection", "$setDifference", "$setIsSubset", "$indexOfArray", "$sortArray", "$top", "$bottom", "$topN",
	"$bottomN", "$pull", "$pullAll",
}

// textComparison returns the first operator in v that could compare text, or "". The model does not
// apply collations to expressions, so it refuses that combination.
func textComparison(v any) (operator string) {
	switch v := v.(type) {
	case bson.A:
		for _, e := range v {
			if found := textComparison(e); found != "" {
				return found
			}
		}
	case bson.D:
		for _, field := range v {
			operands, several := field.Value.(bson.A)
			if slices.Contains(collationSensitive, field.Key) &&
				!(several && slices.ContainsFunc(operands, hasNoText)) && !hasNoText(field.Value) {
				return field.Key
			}
			if found := textComparison(field.Value); found != "" {
				return found
			}
		}
	}
	return ""
}

// hasNoText reports whether v cannot contain text, so that comparing with it needs no collation.
func hasNoText(v any) bool {
	switch bsonval.ClassOf(v) {
	case bsonval.ClassString, bsonval.ClassObject, bsonval.ClassArray:
		return false
	}
	return true
}

// textComparisonInFilter is textComparison for a filter, where only $expr has expressions.
func textComparisonInFilter(v any) string {
	switch v := v.(type) {
	case bson.A:
		for _, e := range v {
			if found := textComparisonInFilter(e); found != "" {
				return found
			}
		}
	case bson.D:
		for _, field := range v {
			found := ""
			if field.Key == "$expr" {
				found = textComparison(field.Value)
			} else {
				found = textComparisonInFilter(field.Value)
			}
			if found != "" {
				return found
			}
		}
	}
	return ""
}

// checkCollated refuses stages that would compare text without the collation.
func checkCollated(stages []bson.D) error {
	for _, stage := range stages {
		if len(stage) != 1 {
			continue // rejected later, by the parser
		}
		found := ""
		switch name, value := stage[0].Key, stage[0].Value; name {
		case "$match":
			found = textComparisonInFilter(value)
		case "$lookup", "$unionWith", "$graphLookup":
			found = name
		case "$facet":
			if err := checkCollatedFacets(value); err != nil {
				return err
			}
		case "$sort":
		default:
			found = textComparison(value)
		}
		if found != "" {
			return mongoerr.Unmodelled(found + " in an aggregation with a collation")
		}
	}
	return nil
}

// checkCollatedFacets is checkCollated for each pipeline of a $facet.
func checkCollatedFacets(value any) error {
	facets, _ := value.(bson.D)
	for _, facet := range facets {
		stages, _ := agg.DocumentsOf(facet.Value, "") // the parser rejects what is no pipeline
		if err := checkCollated(stages); err != nil {
			return err
		}
	}
	return nil
}

// checkCollatedUpdate refuses updates that would compare text without the collation.
func checkCollatedUpdate(request *Request) error {
	rules, err := bsonval.ParseCollation(request.Collation)
	if rules == nil || err != nil {
		return err
	}
	found := textComparison(request.Update)
	for _, stage := range request.Pipeline {
		found = cmp.Or(found, textComparison(stage))
	}
	for _, fields := range request.Update {
		d, _ := fields.Value.(bson.D)
		for _, field := range d {
			if strings.HasSuffix(field.Key, ".$") || strings.Contains(field.Key, ".$.") {
				found = "the positional operator $"
			}
		}
	}
	if len(request.ArrayFilters) > 0 {
		found = "arrayFilters"
	}
	if found != "" {
		return mongoerr.Unmodelled(found + " in an update with a collation")
	}
	return nil
}

// indexCollation is the collation of an index, or nil.
func indexCollation(options bson.D) (*bsonval.Collation, error) {
	given, _ := bsonval.Get(options, "collation").(bson.D)
	return bsonval.ParseCollation(given)
}

// checkIndexOptions returns the options as listIndexes shows them.
func checkIndexOptions(x store.Index) (listed bson.D, err error) {
	options, err := bsonval.NormalizeDocument(x.Options)
	if err != nil {
		return nil, err
	}
	for _, field := range options {
		switch field.Key {
		case "background": // ignored since MongoDB 4.2, but still listed
			listed = append(listed, field)
		case "weights", "default_language", "language_override", "textIndexVersion",
			"2dsphereIndexVersion", "wildcardProjection":
			listed = append(listed, field)
		case "collation":
			rules, err := indexCollation(options)
			if err != nil {
				return nil, err
			}
			if rules == nil {
				continue
			}
			if x.Partial != nil && !bsonval.IdenticalDocuments(rules.Document(x.Partial), x.Partial) {
				return nil, mongoerr.Unmodelled("text in the partialFilterExpression of an index with a collation")
			}
			listed = append(listed, bson.E{Key: field.Key, Value: rules.Options})
		default:
			return nil, mongoerr.Unmodelled("an index with " + field.Key)
		}
	}
	return listed, nil
}

// collate reads the collation that a collection is created with.
func (s *settings) collate() error {
	i := bsonval.FieldIndex(s.document, "collation")
	if i < 0 {
		return nil
	}
	given, ok := s.document[i].Value.(bson.D)
	if !ok {
		return mongoerr.New(mongoerr.TypeMismatch,
			"BSON field 'create.collation' is the wrong type '%s', expected type 'object'",
			bsonval.TypeName(s.document[i].Value))
	}
	rules, err := bsonval.ParseCollation(given)
	if err != nil {
		return err
	}
	s.document = slices.Delete(slices.Clone(s.document), i, i+1)
	if rules == nil {
		return nil
	}
	if s.view != nil {
		return mongoerr.Unmodelled("a view with a collation")
	}
	s.collation = rules.Options
	s.document = append(s.document, bson.E{Key: "collation", Value: rules.Options})
	return nil
}

// effectiveCollation returns the collation of an operation: its own, or that of the collection.
// Source: manual, "Collation", "Collation and Index Use".
func (s *Server) effectiveCollation(database, name string, own bson.D) bson.D {
	if len(own) == 0 {
		if c := s.lookup(database, name); c != nil {
			return c.settings.collation
		}
	}
	return own
}

// checkTextID refuses an _id with text in a collection with a collation, because the model's _id
// index does not collate.
func (c *collection) checkTextID(id any) error {
	if c.settings.collation != nil && !hasNoText(id) {
		return mongoerr.Unmodelled("text in the _id of a collection with a collation")
	}
	return nil
}
