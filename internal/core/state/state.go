// Package state describes what a store holds as plain records, so that package outcome can compare
// runs without knowing any backend.
package state

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"sort"
	"strconv"
	"strings"
)

// Store is a server whose data can be listed.
type Store struct {
	Name string
	// List returns the committed records that do not expire. It returns ErrTooLarge for more than
	// MaxRecords.
	List func() ([]Record, error)
	// SkipNumbers, if set, advances the store's sequences, as a rollback does.
	SkipNumbers func()
}

// MaxRecords bounds a state, of which each run reads several.
const MaxRecords = 100_000

// ErrTooLarge is the error of a state beyond that.
var ErrTooLarge = fmt.Errorf("it has more than %d rows, documents or elements; begin with a smaller state", MaxRecords)

// Kind says what a record is.
type Kind string

// The kinds, as a report names them.
const (
	Row      Kind = "row"
	Document Kind = "document"
	Element  Kind = "element"
	Message  Kind = "record"
	Call     Kind = "call"
	Read     Kind = "read"
	Answer   Kind = "answer"
)

// Kinds is a regular expression for all of those.
const Kinds = string(Row + "|" + Document + "|" + Element + "|" + Message + "|" + Call + "|" + Read + "|" + Answer)

// Record is a row, a document, an element of a key, a message in a topic, a call to an outside
// host, or a client's answer.
type Record struct {
	Kind Kind
	// Source is the table, or what stands for one.
	Source string
	// Fields has each value as a literal: a quoted string, a number, true or false. A null is
	// absent.
	Fields map[string]string
}

// KeyField has the whole key or path of a record whose Source is General. It is never printed.
const KeyField = "key"

// New returns a record without fields.
func New(kind Kind, source string) Record { return Record{kind, source, map[string]string{}} }

// Set adds a text. If that is a JSON object or array, each of its values becomes a field, so that
// one timestamp inside it does not mask the rest. name may then be empty.
func (r Record) Set(name, text string) {
	trimmed := strings.TrimSpace(text)
	nested := strings.HasPrefix(trimmed, "{") || strings.HasPrefix(trimmed, "[")
	switch {
	case nested && json.Valid([]byte(trimmed)):
		r.setJSON(name, []byte(trimmed))
	case number.MatchString(text):
		r.add(name, text)
	default:
		r.add(name, strconv.Quote(text))
	}
}

var number = regexp.MustCompile(`^-?\d+(\.\d+)?$`)

// setJSON takes valid JSON.
func (r Record) setJSON(name string, value json.RawMessage) {
	switch value[0] {
	case '{':
		var object map[string]json.RawMessage
		_ = json.Unmarshal(value, &object)
		for _, key := range slices.Sorted(maps.Keys(object)) {
			r.setJSON(join(name, key), object[key])
		}
	case '[':
		var array []json.RawMessage
		_ = json.Unmarshal(value, &array)
		for _, element := range array {
			r.setJSON(name, element)
		}
	case '"':
		var text string
		_ = json.Unmarshal(value, &text)
		r.Set(name, text)
	case 'n':
	default:
		r.add(name, string(bytes.TrimSpace(value)))
	}
}

// join leaves out the wrappers of MongoDB's extended JSON, such as $date.
func join(name, key string) string {
	if strings.HasPrefix(key, "$") {
		return name
	}
	return strings.TrimPrefix(name+"."+General(key), ".")
}

// add numbers the further values of one name, as those of an array are.
func (r Record) add(name, literal string) {
	if name == "" {
		name = "value"
	}
	if _, taken := r.Fields[name]; taken {
		name += "#" + strconv.Itoa(r.nextNumber(name))
	}
	r.Fields[name] = literal
}

func (r Record) nextNumber(name string) int {
	return 2 + sort.Search(len(r.Fields), func(i int) bool {
		_, taken := r.Fields[name+"#"+strconv.Itoa(i+2)]
		return !taken
	})
}

var (
	uuid = regexp.MustCompile(`(?i)[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}`)
	word = regexp.MustCompile(`[\pL\d]+`)
	// name matches what a programmer would call something: v2, createdAt, ORDERS, userID.
	name  = regexp.MustCompile(`^(\p{Lu}{1,12}|\p{Lu}?[\p{Ll}\p{Lo}]{1,20}(\p{Lu}\p{Ll}+){0,4}\p{Lu}{0,4})\d?$`)
	stars = regexp.MustCompile(`\*([-_.]\*)+`)
	// unsafe has the characters that the file of approved outcomes, or a terminal, would interpret.
	unsafe = regexp.MustCompile(`[;#"\pC\pZ]`)
)

// General returns a key or a path with * in place of each number, ID and token. It is the same in
// every run, and safe to print.
func General(text string) string {
	if len(text) <= 20 && strings.Trim(text, "abcdefghijklmnopqrstuvwxyz_") == "" {
		return text
	}
	text = word.ReplaceAllStringFunc(uuid.ReplaceAllString(text, "*"), func(w string) string {
		if name.MatchString(w) {
			return w
		}
		return "*"
	})
	return Safe(stars.ReplaceAllString(text, "*"))
}

// Safe returns the name of a table as one word.
func Safe(text string) string { return unsafe.ReplaceAllString(text, "_") }
