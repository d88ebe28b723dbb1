// Package state describes what a store holds as plain records, so that package outcome can compare
// runs without knowing any backend.
package state

import (
	"fmt"
	"regexp"
	"strings"
	"time"
)

// Store is a server whose data can be listed. Only Name and List are required.
type Store struct {
	Name string
	// List returns the committed records. It returns ErrTooLarge for more than MaxRecords.
	List func() ([]Record, error)
	// Unlisted names what the programs have stored so far, but List leaves out.
	Unlisted func() []string
	// VaryNumbers makes the store's sequences and other counters yield other numbers from now on,
	// as rollbacks do. That includes those that are created later. Each round, from 1, has numbers
	// of its own, and so has each counter. A round may come again, since a program may set a
	// counter.
	VaryNumbers func(round int)
	// Evict deletes the keys for which isCache holds, as a cache may at any time.
	Evict func(isCache func(key string) bool)
	// Lease returns the longest time for which the store lets a dead client keep its work, with the
	// name of that setting. It is 0 if there is none.
	Lease func() (time.Duration, string)
	// Held has an entry for each lock or transaction that an idle connection of a live program
	// holds now. Calling it does not change the run.
	Held func() []Hold
	// Waits has a sentence for each call that waits for another client's lock now.
	Waits func() []string
}

// Hold is a lock or a transaction.
type Hold struct {
	// What is AdvisoryLock or OpenTransaction.
	What string
	// ID changes if it is released and taken again, as by a job that runs in rounds.
	ID string
}

// The values of Hold.What.
const (
	AdvisoryLock    = "an advisory lock"
	OpenTransaction = "an open transaction"
)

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
	// Definition is a part of a schema, such as a column or an index.
	Definition Kind = "definition"
	File       Kind = "file"
)

// Lag is the kind of a record that holds no data. It says that a sequence will yield a number which
// its column may have already. The name of its only value is that of the column.
const Lag Kind = "lag"

// Kinds is a regular expression for the kinds that a report names.
const Kinds = string(Row + "|" + Document + "|" + Element + "|" + Message + "|" + Call + "|" + Read + "|" + Answer + "|" + Definition + "|" + File)

// Record is a row, a document, an element of a key, a message in a topic, a call to an outside
// host, or a client's answer.
type Record struct {
	Kind Kind
	// Source is the table, or what stands for one.
	Source string
	Values []Value
	// Position counts the elements of a list from 1. It is 0 where the order means nothing.
	Position int
	// TTL is the time until the store deletes it, or 0 if it never does.
	TTL time.Duration `json:",omitempty"`
}

// Value is a part of a record, as it is stored. Package outcome decodes it.
type Value struct {
	// Name is empty if the text is the whole record, such as a JSON object.
	Name, Text string
	// Type is the text's Content-Type, if it has one.
	Type string
}

// SQL is the Type of a definition that a store keeps as the program has spelled it.
const SQL = "application/sql"

// Schema is the Source of a Definition.
const Schema = "schema"

// FilePrefix begins the Source of a File. SizeField is the only one of its fields that is printed.
const FilePrefix, SizeField = "file:", "size"

// ContentField has the text of a File, or else its digest.
const ContentField = "content"

// ObjectField has the kind of a Definition that is no table or index, such as a trigger or a
// sequence. An outcome names such objects only if the rest of the schema is the same.
const ObjectField = "object"

// KeyField has the whole key or path of a record whose Source is General. It is never printed.
const KeyField = "key"

// New returns a record without values.
func New(kind Kind, source string) Record { return Record{Kind: kind, Source: source} }

// Set adds a value.
func (r *Record) Set(name, text string) { r.Values = append(r.Values, Value{Name: name, Text: text}) }

// Get returns the text of the first value with a name, or "".
func (r Record) Get(name string) string {
	for _, value := range r.Values {
		if value.Name == name {
			return value.Text
		}
	}
	return ""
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

// SecretName matches the name of a field whose value must not be printed.
var SecretName = regexp.MustCompile(`(?i)pass|pwd|secret|token|key|auth|credential|signature|cookie|session|salt|hash|otp|pin\b|card|cvv`)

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

var callSource = regexp.MustCompile(`^[A-Z]+ ([^/ ]+)`)

// HostOf returns the outside host in the Source of a call, or "" for any other source.
func HostOf(source string) string {
	if match := callSource.FindStringSubmatch(source); match != nil {
		return match[1]
	}
	return ""
}

// AnyMail is the target of a call that sends a mail, whose subject the journal does not show.
const AnyMail = "MAIL"

// IsTarget reports whether a source is the one that a call has written to. The call may leave out
// the database or the schema, or name one that the source leaves out.
func IsTarget(source, target string) bool {
	if target == AnyMail {
		return strings.HasPrefix(source, AnyMail+" ")
	}
	isQualified := func(long, short string) bool {
		return strings.HasSuffix(long, "/"+short) || strings.HasSuffix(long, "."+short)
	}
	areTables := !strings.Contains(source+target, " ")
	return strings.EqualFold(source, target) || (areTables && (isQualified(source, target) || isQualified(target, source)))
}

// IsObject reports whether a source is a table or has a key, as a store names those.
func IsObject(source, object string) bool {
	return IsTarget(source, object) || strings.HasSuffix(source, ":"+General(object))
}

var numberedWord = regexp.MustCompile(`[\pL\d*]*[\d*][\pL\d*]*`)

// MayBeObject is IsObject for a key that has * in place of each number, as in "v*:user*". A source
// masks only whole words, as in "v1:*", so every word with a number is masked in both.
func MayBeObject(source, object string) bool {
	masked := func(name string) string { return General(numberedWord.ReplaceAllString(name, "*")) }
	return IsObject(source, object) || strings.HasSuffix(masked(source), ":"+masked(object))
}
