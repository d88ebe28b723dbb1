package agg

import (
	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

// union is a compiled $unionWith. Source: manual, "$unionWith".
type union struct {
	collection string
	pipeline   []bson.D
}

func parseUnion(_ string, value any) (Step, error) {
	var u union
	switch v := value.(type) {
	case string:
		u.collection = v
	case bson.D:
		if err := u.parse(v); err != nil {
			return nil, err
		}
	default:
		return nil, mongoerr.New(mongoerr.FailedToParse,
			"the $unionWith stage specification must be an object or string, but found %s", bsonval.TypeName(value))
	}
	if u.collection == "" {
		return nil, mongoerr.Unmodelled("$unionWith without coll")
	}
	if err := RejectStages(u.pipeline, 31441, "%s is not allowed within a $unionWith's sub-pipeline",
		"$out", "$merge", "$changeStream"); err != nil {
		return nil, err
	}
	// Validate the sub-pipeline now, so that it fails even if there are no documents.
	if _, err := ParseSteps(u.pipeline, false); err != nil {
		return nil, err
	}
	return u.Run, nil
}

func (u *union) parse(specification bson.D) (err error) {
	for _, field := range specification {
		switch field.Key {
		case "coll":
			text, ok := field.Value.(string)
			if !ok {
				return mongoerr.New(mongoerr.TypeMismatch,
					"BSON field '$unionWith.coll' is the wrong type '%s', expected type 'string'",
					bsonval.TypeName(field.Value))
			}
			u.collection = text
		case "pipeline":
			if u.pipeline, err = DocumentsOf(field.Value, "'pipeline' option must be specified as an array"); err != nil {
				return err
			}
		default:
			return mongoerr.New(40415, "BSON field '$unionWith.%s' is an unknown field.", field.Key)
		}
	}
	return nil
}

// Run appends the result of the sub-pipeline on the other collection.
func (u *union) Run(r *Aggregation, in []bson.D) ([]bson.D, error) {
	found, err := r.Database.Read(u.collection, u.pipeline, r.Env)
	if err != nil {
		return nil, err
	}
	return append(in[:len(in):len(in)], found...), nil
}
