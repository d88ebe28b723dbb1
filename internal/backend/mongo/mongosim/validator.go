package mongosim

import (
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/expr"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/matcher"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

// validator is the rule that a collection's documents must match. Source: manual, "Schema
// Validation".
type validator struct {
	source   bson.D
	filter   matcher.Node
	moderate bool // documents that are invalid already may be updated
	// unmodelled refuses each write. The collection can still be created, loaded and read.
	unmodelled error
}

// ValidationError is the Cause of a DocumentValidationFailure (121).
type ValidationError struct {
	// Info is the reply's errInfo. Its details hold the whole validator, not the failed clause.
	Info bson.D
}

func (e *ValidationError) Error() string { return bsonval.Format(e.Info) }

// parseValidator reads a collection's options. It returns nil if they reject nothing.
func parseValidator(options bson.D) (*validator, error) {
	level, err := enumOption(options, "validationLevel", "strict", "moderate", "off")
	if err != nil {
		return nil, err
	}
	action, err := enumOption(options, "validationAction", "error", "warn")
	if err != nil || bsonval.FieldIndex(options, "validator") < 0 {
		return nil, err
	}
	source, ok := bsonval.Get(options, "validator").(bson.D)
	if !ok {
		return nil, mongoerr.New(mongoerr.TypeMismatch, "BSON field 'validator' must be an object")
	}
	filter, err := matcher.Parse(source)
	if err != nil && !store.HasCode(err, mongoerr.NotImplemented) {
		return nil, err
	}
	if level == "off" || action == "warn" {
		return nil, nil
	}
	return &validator{source, filter, level == "moderate", err}, nil
}

// enumOption returns one of the allowed values, by default the first.
func enumOption(options bson.D, name string, allowed ...string) (string, error) {
	given := bsonval.Get(options, name)
	if bsonval.IsMissing(given) {
		return allowed[0], nil
	}
	if word, _ := given.(string); slices.Contains(allowed, word) {
		return word, nil
	}
	return "", mongoerr.New(mongoerr.BadValue,
		"Enumeration value %s for field '%s' is not a valid value.", bsonval.Format(given), name)
}

// withValidation applies the validation options of collMod, which also spells out the defaults.
func (s settings) withValidation(changes bson.D) (settings, error) {
	changes, err := bsonval.NormalizeDocument(changes)
	if err != nil {
		return s, err
	}
	for _, field := range changes {
		if d, ok := field.Value.(bson.D); ok && len(d) == 0 {
			field.Value = bsonval.Missing{}
		}
		s.document = bsonval.ReplaceAt(s.document, []string{field.Key}, field.Value)
	}
	s.document = withDefault(s.document, "validationLevel", "strict")
	s.document = withDefault(s.document, "validationAction", "error")
	s.validator, err = parseValidator(s.document)
	return s, err
}

// validate checks a new version of a document. r is nil for an insert.
func (s *Server) validate(c *collection, r *record, d bson.D) error {
	v := c.settings.validator
	if v == nil || s.bypassValidation {
		return nil
	}
	if v.unmodelled != nil {
		return mongoerr.Unmodelled("the validator of " + c.namespace() + ": " + v.unmodelled.Error())
	}
	rules, err := bsonval.ParseCollation(c.settings.collation)
	if err != nil {
		return err
	}
	matches, err := v.filter.Matcher(rules)
	if err != nil {
		return err
	}
	valid := func(d bson.D) bool {
		ok, err := matches(d, &expr.Env{Now: bson.NewDateTimeFromTime(s.now)})
		return ok && err == nil
	}
	if valid(d) || v.moderate && r != nil && !valid(r.document) {
		return nil
	}
	failure := mongoerr.New(mongoerr.ValidationFailure, "Document failed validation")
	failure.Cause = &ValidationError{bson.D{
		{Key: "failingDocumentId", Value: d[0].Value},
		{Key: "details", Value: bson.D{{Key: "specifiedAs", Value: v.source}}},
	}}
	return failure
}
