package mongodriver

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/rawbson"
)

// summaryFields are the command fields that a timeline shows, in this order.
var summaryFields = []string{
	"query", "filter", "q", "deletes", "delete", "update", "updates", "updateMods", "u",
	"documents", "pipeline", "indexes", "remove", "upsert",
}

// summarize renders a command's filter and changes briefly.
func summarize(request []byte) string {
	var words []string
	if body := bson.Raw(request[bodyAt:]); body.Validate() == nil {
		words = describeFields(body)
	}
	eachSequence(request, func(document bson.Raw) {
		if fields := describeFields(document); len(fields) > 0 {
			words = append(words, fields...)
		} else {
			words = append(words, formatValue(bson.RawValue{Type: bson.TypeEmbeddedDocument, Value: document}))
		}
	})
	return strings.Join(words, " ")
}

func describeFields(document bson.Raw) (words []string) {
	elements, _ := new(rawbson.Room).Elements(document) // the server refuses what is malformed
	for _, key := range summaryFields {
		i := slices.IndexFunc(elements, func(e rawbson.Element) bool { return string(e.Key) == key })
		if i < 0 {
			continue
		}
		value := elements[i].Value
		if value.Type == bson.TypeString {
			continue // the collection of an update
		}
		if value.Type == bson.TypeInt32 && (key == "update" || key == "delete") {
			words = append(words, key) // a bulkWrite operation, whose value is a namespace index
			continue
		}
		if set, ok := value.BooleanOK(); ok {
			if set {
				words = append(words, key)
			}
			continue
		}
		words = append(words, formatValue(value))
	}
	return words
}

// eachSequence calls visit for each document in the message's document sequences.
func eachSequence(request []byte, visit func(bson.Raw)) {
	body := int(binary.LittleEndian.Uint32(request[bodyAt:]))
	for rest := request[min(bodyAt+body, len(request)):]; len(rest) > 5 && rest[0] == 1; {
		size := min(int(binary.LittleEndian.Uint32(rest[1:]))+1, len(rest))
		_, documents, _ := bytes.Cut(rest[5:size], []byte{0})
		for len(documents) > 4 {
			end := min(int(binary.LittleEndian.Uint32(documents)), len(documents))
			visit(bson.Raw(documents[:end]))
			documents = documents[max(end, 5):]
		}
		rest = rest[size:]
	}
}

// formatValue renders a value like MongoDB's shell. It sorts fields, since those from a Go map have
// a random order.
func formatValue(value bson.RawValue) string {
	switch value.Type {
	case bson.TypeEmbeddedDocument, bson.TypeArray:
		elements, ok := new(rawbson.Room).Elements(value.Value)
		if !ok {
			return "?"
		}
		parts := make([]string, len(elements))
		for i, e := range elements {
			if parts[i] = formatValue(e.Value); value.Type == bson.TypeEmbeddedDocument {
				parts[i] = string(e.Key) + ": " + parts[i]
			}
		}
		if value.Type == bson.TypeEmbeddedDocument {
			slices.Sort(parts)
		}
		if value.Type == bson.TypeArray {
			return "[" + strings.Join(parts, ", ") + "]"
		}
		return "{" + strings.Join(parts, ", ") + "}"
	case bson.TypeString:
		return strconv.Quote(value.StringValue())
	case bson.TypeInt32, bson.TypeInt64:
		return strconv.FormatInt(value.AsInt64(), 10)
	case bson.TypeDouble:
		return fmt.Sprint(value.Double())
	case bson.TypeBoolean:
		return fmt.Sprint(value.Boolean())
	case bson.TypeNull:
		return "null"
	case bson.TypeObjectID:
		return "ObjectID(" + value.ObjectID().Hex() + ")"
	case bson.TypeDateTime:
		return value.Time().UTC().Format("2006-01-02T15:04:05.000Z")
	case bson.TypeBinary:
		_, data := value.Binary()
		return fmt.Sprintf("%x", slices.Clip(data))
	}
	return value.String()
}
