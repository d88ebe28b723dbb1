package mongosim

import (
	"cmp"
	"slices"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"
	"golang.org/x/text/collate"
	"golang.org/x/text/language"

	"github.com/fencepost-sim/fencepost/engine/store"
)

// Collations compare text by the rules of a language, so that "a" can equal "A" and "á". Source:
// manual, "Collation".
//
// What is compared with a collation is folded first: in the place of each text stands its collation
// key. What is equal then has the same key, and the order of the keys is the order of the texts. So
// conditions, sort orders and indexes need to know nothing of collations.

// collation is one that is not simple.
type collation struct {
	options  bson.D // all of them, as listIndexes shows them
	collator *collate.Collator
	buffer   collate.Buffer
}

// collationDefaults are the options with the only values that the model has, but for those that
// parseCollation reads. Source: manual, "Collation Document".
var collationDefaults = bson.D{
	{Key: "locale"}, {Key: "caseLevel", Value: false}, {Key: "caseFirst", Value: "off"}, {Key: "strength", Value: int32(3)},
	{Key: "numericOrdering", Value: false}, {Key: "alternate", Value: "non-ignorable"}, {Key: "maxVariable", Value: "punct"},
	{Key: "normalization", Value: false}, {Key: "backwards", Value: false}, {Key: "version", Value: "57.1"},
}

// ownRules are locales whose defaults are not these.
var ownRules = []string{"da", "fr_CA", "mt", "th"}

// parseCollation returns nil for the simple collation, which compares bytes.
func parseCollation(given bson.D) (*collation, error) {
	given, err := normalizeDocument(given)
	if err != nil || len(given) == 0 {
		return nil, err
	}
	options := slices.Clone(collationDefaults)
	for _, field := range given {
		i := position(options, field.Key)
		if i < 0 {
			return nil, refuse(40415, "BSON field 'collation.%s' is an unknown field.", field.Key)
		}
		if !slices.Contains([]string{"locale", "strength", "numericOrdering"}, field.Key) && compare(field.Value, options[i].Value) != 0 {
			return nil, unmodelled("a collation with " + field.Key + ": " + format(field.Value))
		}
		options[i].Value = field.Value
	}
	locale, ok := options[0].Value.(string)
	if !ok {
		return nil, refuse(40414, "BSON field 'collation.locale' is missing but a required field")
	}
	if locale == "simple" {
		if len(given) > 1 {
			return nil, refuse(codeBadValue, "If 'locale' is 'simple', no other fields are allowed")
		}
		return nil, nil
	}
	tag, err := localeNamed(locale)
	if err != nil {
		return nil, err
	}
	strength, ok := wholeNumber(get(options, "strength"))
	switch {
	case !ok || strength < 1 || strength > 5:
		return nil, refuse(codeBadValue, "Enumeration value '%s' for field 'collation.strength' is not a valid value.", format(get(options, "strength")))
	case strength > 3:
		return nil, unmodelled("a collation with strength 4 or 5; 1, 2 and 3 are")
	}
	options[position(options, "strength")].Value = int32(strength)
	ignored := [][]collate.Option{1: {collate.IgnoreCase, collate.IgnoreDiacritics}, 2: {collate.IgnoreCase}, 3: nil}[strength]
	if truth(get(options, "numericOrdering")) {
		ignored = append(ignored, collate.Numeric)
	}
	return &collation{options: options, collator: collate.New(tag, ignored...)}, nil
}

func localeNamed(locale string) (language.Tag, error) {
	tag, err := language.Parse(strings.ReplaceAll(locale, "_", "-"))
	if err != nil || strings.Contains(locale, "-") {
		return tag, refuse(codeBadValue, "Field 'locale' is invalid in: { locale: %q }", locale)
	}
	base, _ := tag.Base()
	known := slices.ContainsFunc(collate.Supported(), func(t language.Tag) bool { b, _ := t.Base(); return b == base })
	if !known || strings.Contains(locale, "@") || slices.Contains(ownRules, locale) {
		return tag, unmodelled("a collation with the locale " + locale)
	}
	return tag, nil
}

// fold puts collation keys in the place of text. Numbers, dates and names of fields stay.
func (c *collation) fold(v any) any {
	switch v := v.(type) {
	case string:
		return c.key(v)
	case bson.Symbol:
		return c.key(string(v))
	case bson.D:
		return c.document(v)
	case bson.A:
		out := make(bson.A, len(v))
		for i := range v {
			out[i] = c.fold(v[i])
		}
		return out
	}
	return v
}

func (c *collation) key(text string) string {
	c.buffer.Reset()
	return string(c.collator.KeyFromString(&c.buffer, text))
}

func (c *collation) document(d bson.D) bson.D {
	out := make(bson.D, len(d))
	for i := range d {
		out[i] = bson.E{Key: d[i].Key, Value: c.fold(d[i].Value)}
	}
	return out
}

// collated is a condition that is to be met with a collation. Regular expressions have none: they
// see the document itself.
type collated struct {
	node     node
	original bool
	parts    []collated // of a junction
}

// foldCondition folds the values of a condition.
func foldCondition(c *collation, n *node) (out collated, err error) {
	out.node = *n
	switch n.op {
	case opAnd, opOr, opNor, opNot:
		out.parts = make([]collated, len(n.children))
		for i := range n.children {
			if out.parts[i], err = foldCondition(c, &n.children[i]); err != nil {
				return out, err
			}
		}
		return out, nil
	case opExpr, opSchema, opRegex:
		out.original = true
		return out, nil
	case opIn:
		if n.details != nil {
			return out, unmodelled("regular expressions in $in with a collation")
		}
	case opElemMatchValue, opElemMatchObject:
		if out.node.children, err = foldElements(c, n.children); err != nil {
			return out, err
		}
	}
	out.node.value = c.fold(n.value)
	return out, nil
}

// foldElements folds the conditions of $elemMatch.
func foldElements(c *collation, nodes []node) ([]node, error) {
	folded := slices.Clone(nodes)
	for i := range folded {
		n := &folded[i]
		if n.op == opExpr || n.op == opRegex || n.details != nil && n.op == opIn {
			return nil, unmodelled("expressions in $elemMatch with a collation")
		}
		var err error
		if n.value = c.fold(n.value); n.children != nil {
			if n.children, err = foldElements(c, n.children); err != nil {
				return nil, err
			}
		}
	}
	return folded, nil
}

func (n *collated) matches(d, folded bson.D, at *moment) (bool, error) {
	switch n.node.op {
	case opAnd, opOr, opNor, opNot:
	default:
		if n.original {
			return n.node.matches(d, at)
		}
		return n.node.matches(folded, at)
	}
	decisive := n.node.op == opOr || n.node.op == opNor
	for i := range n.parts {
		ok, err := n.parts[i].matches(d, folded, at)
		if err != nil {
			return false, err
		}
		if ok == decisive {
			return n.node.op == opOr || n.node.op == opNot && !ok, nil
		}
	}
	return n.node.op == opAnd || n.node.op == opNor, nil
}

// matcher returns the function that tells whether a document matches. Without a collation it is the
// condition's own.
func (n *node) matcher(c *collation) (func(d bson.D, at *moment) (bool, error), error) {
	if c == nil {
		return n.matches, nil
	}
	condition, err := foldCondition(c, n)
	return func(d bson.D, at *moment) (bool, error) { return condition.matches(d, c.document(d), at) }, err
}

// collate compiles the collation of a request.
func (q *query) collate(request *Request) (err error) {
	if q.at.collation, err = parseCollation(request.Collation); q.at.collation == nil || err != nil {
		return err
	}
	if found := comparesInFilter(request.Filter); found != "" {
		return unmodelled(found + " in $expr with a collation")
	}
	return nil
}

// findCollated is find with a collation. It looks at all documents: indexes without the collation
// are of no use to it.
func (c *collection) findCollated(q *query) ([]*record, error) {
	rules := q.at.collation
	filter, err := foldCondition(rules, &q.filter)
	if err != nil {
		return nil, err
	}
	w := &winners{q: q, sorted: len(q.sort) > 0 || c.seed != 0 && q.natural == 0}
	err = c.visit(access{backward: q.natural < 0}, &Plan{}, func(r *record) (bool, error) {
		folded := rules.document(r.document)
		ok, err := filter.matches(r.document, folded, q.at)
		if !ok || err != nil {
			return true, err
		}
		return w.add(&record{document: folded, sequence: r.sequence, tie: r.tie, twin: r})
	})
	if err != nil {
		return nil, err
	}
	found := w.result()
	for i := range found {
		found[i] = found[i].twin
	}
	return found, nil
}

// comparing are the operators of expressions whose results depend on a collation.
var comparing = []string{
	"$eq", "$ne", "$gt", "$gte", "$lt", "$lte", "$cmp", "$in", "$max", "$min", "$maxN", "$minN", "$addToSet", "$setUnion", "$setEquals",
	"$setIntersection", "$setDifference", "$setIsSubset", "$indexOfArray", "$sortArray", "$top", "$bottom", "$topN", "$bottomN", "$pull", "$pullAll",
}

// compares finds an expression that could compare text. The model has no collation there, and so
// refuses it with one.
func compares(v any) (operator string) {
	switch v := v.(type) {
	case bson.A:
		for _, e := range v {
			if found := compares(e); found != "" {
				return found
			}
		}
	case bson.D:
		for _, field := range v {
			operands, several := field.Value.(bson.A)
			if slices.Contains(comparing, field.Key) && !(several && slices.ContainsFunc(operands, textless)) && !textless(field.Value) {
				return field.Key
			}
			if found := compares(field.Value); found != "" {
				return found
			}
		}
	}
	return ""
}

// textless: what is compared with a number or a date is not compared as text.
func textless(v any) bool {
	switch classOf(v) {
	case classString, classObject, classArray:
		return false
	}
	return true
}

// comparesInFilter is compares for a filter, where only $expr has expressions.
func comparesInFilter(v any) string {
	switch v := v.(type) {
	case bson.A:
		for _, e := range v {
			if found := comparesInFilter(e); found != "" {
				return found
			}
		}
	case bson.D:
		for _, field := range v {
			found := ""
			if field.Key == "$expr" {
				found = compares(field.Value)
			} else {
				found = comparesInFilter(field.Value)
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
			continue // which is refused later
		}
		found := ""
		switch name, value := stage[0].Key, stage[0].Value; name {
		case "$match":
			found = comparesInFilter(value)
		case "$lookup", "$unionWith", "$facet", "$graphLookup":
			found = name
		case "$sort":
		default:
			found = compares(value)
		}
		if found != "" {
			return unmodelled(found + " in an aggregation with a collation")
		}
	}
	return nil
}

// checkCollatedChange refuses updates that would compare text without the collation.
func checkCollatedChange(request *Request) error {
	rules, err := parseCollation(request.Collation)
	if rules == nil || err != nil {
		return err
	}
	found := compares(request.Update)
	for _, stage := range request.Pipeline {
		found = cmp.Or(found, compares(stage))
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
		return unmodelled(found + " in an update with a collation")
	}
	return nil
}

// indexCollation is the collation of an index, or nil.
func indexCollation(options bson.D) (*collation, error) {
	given, _ := get(options, "collation").(bson.D)
	return parseCollation(given)
}

// checkIndexOptions returns the options as listIndexes shows them.
func checkIndexOptions(x store.Index) (shown bson.D, err error) {
	options, err := normalizeDocument(x.Options)
	if err != nil {
		return nil, err
	}
	for _, field := range options {
		switch field.Key {
		case "background": // which has no effect since MongoDB 4.2, and is kept
			shown = append(shown, field)
		case "weights", "default_language", "language_override", "textIndexVersion",
			"2dsphereIndexVersion", "wildcardProjection":
			shown = append(shown, field)
		case "collation":
			rules, err := indexCollation(options)
			if err != nil {
				return nil, err
			}
			if rules == nil {
				continue
			}
			if x.Partial != nil && !identicalDocuments(rules.document(x.Partial), x.Partial) {
				return nil, unmodelled("text in the partialFilterExpression of an index with a collation")
			}
			shown = append(shown, bson.E{Key: field.Key, Value: rules.options})
		default:
			return nil, unmodelled("an index with " + field.Key)
		}
	}
	return shown, nil
}

// collate reads the collation that a collection is created with.
func (s *settings) collate() error {
	i := position(s.document, "collation")
	if i < 0 {
		return nil
	}
	given, ok := s.document[i].Value.(bson.D)
	if !ok {
		return refuse(codeTypeMismatch, "BSON field 'create.collation' is the wrong type '%s', expected type 'object'", typeName(s.document[i].Value))
	}
	rules, err := parseCollation(given)
	if err != nil {
		return err
	}
	s.document = slices.Delete(slices.Clone(s.document), i, i+1)
	if rules == nil {
		return nil
	}
	if s.view != nil {
		return unmodelled("a view with a collation")
	}
	s.collation = rules.options
	s.document = append(s.document, bson.E{Key: "collation", Value: rules.options})
	return nil
}

// inherit returns the collation of an operation: its own, or that of the collection. Source:
// manual, "Collation", "Collation and Index Use".
func (s *Server) inherit(database, name string, own bson.D) bson.D {
	if len(own) == 0 {
		if c := s.lookup(database, name); c != nil {
			return c.settings.collation
		}
	}
	return own
}

// checkTextID refuses text as an _id where it would have to be unique by a collation.
func (c *collection) checkTextID(id any) error {
	if c.settings.collation != nil && !textless(id) {
		return unmodelled("text in the _id of a collection with a collation")
	}
	return nil
}
