package matcher

import (
	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

func parseRegex(path string, value any, siblings bson.D) ([]Node, error) {
	var text, options string
	switch v := value.(type) {
	case string:
		text = v
	case bson.Regex:
		text, options = v.Pattern, v.Options
	default:
		return nil, mongoerr.New(mongoerr.BadValue, "$regex has to be a string")
	}
	if given := bsonval.Get(siblings, "$options"); !bsonval.IsMissing(given) {
		s, ok := given.(string)
		if !ok {
			return nil, mongoerr.New(mongoerr.BadValue, "$options has to be a string")
		}
		if options != "" {
			return nil, mongoerr.New(51075, "options set in both $regex and $options")
		}
		options = s
	}
	return one(regexNode(path, text, options, bson.Regex{Pattern: text, Options: options}))
}

func regexNode(path, text, options string, value any) (Node, error) {
	n := NewCondition(path, opRegex, value)
	compiled, err := bsonval.CompileRegex(text, options)
	n.details = &details{patterns: []bsonval.Pattern{compiled}}
	return n, err
}
