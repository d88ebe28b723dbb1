package bsonval

import (
	"slices"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"
	"golang.org/x/text/collate"
	"golang.org/x/text/language"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

// Collations compare strings by the rules of a language, so that "a" can equal "A" and "á". Source:
// manual, "Collation".
//
// Values are folded before they are compared: each string is replaced by its collation key. Equal
// strings have the same key, and keys sort like their strings. So filters, sorts and indexes need
// no knowledge of collations.

// Collation is any collation other than the simple (binary) one.
type Collation struct {
	Options  bson.D // with defaults, as listIndexes shows them
	collator *collate.Collator
	buffer   collate.Buffer
}

// collationDefaults are the default options. Only locale, strength and numericOrdering may be
// changed in the model. Source: manual, "Collation Document".
var collationDefaults = bson.D{
	{Key: "locale"}, {Key: "caseLevel", Value: false}, {Key: "caseFirst", Value: "off"}, {Key: "strength", Value: int32(3)},
	{Key: "numericOrdering", Value: false}, {Key: "alternate", Value: "non-ignorable"}, {Key: "maxVariable", Value: "punct"},
	{Key: "normalization", Value: false}, {Key: "backwards", Value: false}, {Key: "version", Value: "57.1"},
}

// specialLocales have other defaults, and are not modelled.
var specialLocales = []string{"da", "fr_CA", "mt", "th"}

// ParseCollation compiles a collation document. It returns nil for the simple collation, which
// compares bytes.
func ParseCollation(given bson.D) (*Collation, error) {
	given, err := NormalizeDocument(given)
	if err != nil || len(given) == 0 {
		return nil, err
	}
	options := slices.Clone(collationDefaults)
	for _, field := range given {
		i := FieldIndex(options, field.Key)
		if i < 0 {
			return nil, mongoerr.New(40415, "BSON field 'collation.%s' is an unknown field.", field.Key)
		}
		if !slices.Contains([]string{"locale", "strength", "numericOrdering"}, field.Key) &&
			Compare(field.Value, options[i].Value) != 0 {
			return nil, mongoerr.Unmodelled("a collation with " + field.Key + ": " + Format(field.Value))
		}
		options[i].Value = field.Value
	}
	locale, ok := options[0].Value.(string)
	if !ok {
		return nil, mongoerr.New(40414, "BSON field 'collation.locale' is missing but a required field")
	}
	if locale == "simple" {
		if len(given) > 1 {
			return nil, mongoerr.New(mongoerr.BadValue, "If 'locale' is 'simple', no other fields are allowed")
		}
		return nil, nil
	}
	tag, err := localeNamed(locale)
	if err != nil {
		return nil, err
	}
	strength, ok := WholeNumber(Get(options, "strength"))
	switch {
	case !ok || strength < 1 || strength > 5:
		return nil, mongoerr.New(mongoerr.BadValue,
			"Enumeration value '%s' for field 'collation.strength' is not a valid value.",
			Format(Get(options, "strength")))
	case strength > 3:
		return nil, mongoerr.Unmodelled("a collation with strength 4 or 5; 1, 2 and 3 are")
	}
	options[FieldIndex(options, "strength")].Value = int32(strength)
	ignored := [][]collate.Option{1: {collate.IgnoreCase, collate.IgnoreDiacritics}, 2: {collate.IgnoreCase}, 3: nil}[strength]
	if Truthy(Get(options, "numericOrdering")) {
		ignored = append(ignored, collate.Numeric)
	}
	return &Collation{Options: options, collator: collate.New(tag, ignored...)}, nil
}

func localeNamed(locale string) (language.Tag, error) {
	tag, err := language.Parse(strings.ReplaceAll(locale, "_", "-"))
	if err != nil || strings.Contains(locale, "-") {
		return tag, mongoerr.New(mongoerr.BadValue, "Field 'locale' is invalid in: { locale: %q }", locale)
	}
	base, _ := tag.Base()
	known := slices.ContainsFunc(collate.Supported(), func(t language.Tag) bool { b, _ := t.Base(); return b == base })
	if !known || strings.Contains(locale, "@") || slices.Contains(specialLocales, locale) {
		return tag, mongoerr.Unmodelled("a collation with the locale " + locale)
	}
	return tag, nil
}

// Fold replaces strings with their collation keys. Other values and field names are unchanged.
func (c *Collation) Fold(v any) any {
	switch v := v.(type) {
	case string:
		return c.key(v)
	case bson.Symbol:
		return c.key(string(v))
	case bson.D:
		return c.Document(v)
	case bson.A:
		out := make(bson.A, len(v))
		for i := range v {
			out[i] = c.Fold(v[i])
		}
		return out
	}
	return v
}

func (c *Collation) key(text string) string {
	c.buffer.Reset()
	return string(c.collator.KeyFromString(&c.buffer, text))
}

// Document is Fold for a document.
func (c *Collation) Document(d bson.D) bson.D {
	out := make(bson.D, len(d))
	for i := range d {
		out[i] = bson.E{Key: d[i].Key, Value: c.Fold(d[i].Value)}
	}
	return out
}
