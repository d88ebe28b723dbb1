// Package rawbson decodes untrusted BSON, from a client or a dump.
package rawbson

import (
	"fmt"

	"go.mongodb.org/mongo-driver/v2/bson"
)

// MaxDepth is MongoDB's nesting limit.
const MaxDepth = 200

// Decode returns what the driver would. The result shares no memory with raw.
func Decode(raw bson.Raw) (bson.D, error) {
	if document, ok := plainDocument(raw, 0); ok {
		return document, nil
	}
	return byDriver(raw)
}

// byDriver checks the depth first, since the driver's decoder would exhaust the stack.
func byDriver(raw bson.Raw) (bson.D, error) {
	if err := validate(raw, 0); err != nil {
		return nil, err
	}
	document := bson.D{}
	err := bson.Unmarshal(raw, &document)
	return document, err
}

func validate(raw bson.Raw, depth int) error {
	if depth > MaxDepth {
		return fmt.Errorf("documents nest deeper than %d levels", MaxDepth)
	}
	elements, err := raw.Elements()
	for i := 0; i < len(elements) && err == nil; i++ {
		switch value := elements[i].Value(); value.Type {
		case bson.TypeEmbeddedDocument, bson.TypeArray:
			err = validate(value.Value, depth+1)
		case bson.TypeCodeWithScope:
			_, scope, _ := value.CodeWithScopeOK() // nil is invalid
			err = validate(scope, depth+1)
		default:
			err = value.Validate()
		}
	}
	return err
}
