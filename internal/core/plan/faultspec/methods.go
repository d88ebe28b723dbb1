package faultspec

import "strings"

// commands maps driver methods, in lower case and without underscores, to the commands they send.
var commands = map[string]string{
	"findone":                "find",
	"findoneandupdate":       "findAndModify",
	"findoneandreplace":      "findAndModify",
	"findoneanddelete":       "findAndModify",
	"insertone":              "insert",
	"insertmany":             "insert",
	"updateone":              "update",
	"updatemany":             "update",
	"replaceone":             "update",
	"deleteone":              "delete",
	"deletemany":             "delete",
	"countdocuments":         "aggregate",
	"estimateddocumentcount": "count",
	"watch":                  "aggregate",
	"createindex":            "createIndexes",
	"createcollection":       "create",
}

// Suggest returns a hint that names the MongoDB command which a driver method sends, or "" if the
// name is not a method. Plans name commands, but people remember methods.
func Suggest(method string) string {
	if command := commands[strings.ToLower(strings.ReplaceAll(method, "_", ""))]; command != "" {
		return "; did you mean " + command + ", which this method sends?"
	}
	return ""
}
