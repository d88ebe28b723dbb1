package mongodriver

import (
	"slices"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"
)

// orderKey describes a request deterministically, for ordering simultaneous requests. It omits the
// driver's session fields, and the values of ObjectIDs, binaries and times.
func orderKey(request []byte) string {
	if !isMessage(request) {
		return ""
	}
	text := stableFields(bson.Raw(request[bodyAt:]))
	eachSequence(request, func(document bson.Raw) { text += stableFields(document) })
	return text
}

func stableFields(document bson.Raw) string {
	elements, err := document.Elements()
	if err != nil {
		return ""
	}
	var fields []string
	for _, e := range elements {
		switch key, value := e.Key(), e.Value(); value.Type {
		case bson.TypeEmbeddedDocument, bson.TypeArray:
			if key != "lsid" && key != "$clusterTime" {
				fields = append(fields, key+"{"+stableFields(value.Value)+"}")
			}
		case bson.TypeObjectID, bson.TypeBinary, bson.TypeDateTime, bson.TypeTimestamp:
			fields = append(fields, key)
		default:
			if key != "txnNumber" {
				fields = append(fields, key+string(value.Value))
			}
		}
	}
	slices.Sort(fields) // fields from a Go map have a random order
	return strings.Join(fields, " ")
}
