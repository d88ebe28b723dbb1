package outcome

// The kinds of difference, and the one table that prints and parses them. Users keep these words in
// their files of approved outcomes, so whatever has been printed must go on parsing.

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
	"sync"

	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// Kind says in which way a run differs from its reference.
type Kind int

// The kinds. Their words say what each means.
const (
	_ Kind = iota

	// Of the whole run.
	NotSettled
	SetupFails
	MigrationFails
	CannotStart
	FlowFails
	FlowHangs

	// Of a request.
	OtherAnswer
	NotSent
	AcceptedTwice
	RefusedForLong
	NeedsCache

	// Of a call to an outside host.
	CallMissing
	CallRepeated
	NotCalled
	ReusesKey

	// Of a record, or of an item in one of its lists.
	Lacks
	HasLost
	Repeats
	HasAnother

	// Of a field.
	OtherWord
	NotSet
	IsSet
	Higher
	Lower
	Later
	Earlier
	OtherValue
	OtherOrder
	OtherTarget
	Matches
	DoesNotMatch
	MoreFields

	// Recorded runs have the numbers of the kinds, so further kinds go here.
	NoAnswer
	OtherReply
	Announces
	WrongAnswer
	NotReplaced
	SharesID
	PastSequence
	Halts
)

// wording is a row of the table.
type wording struct {
	class Class
	// subject is set if it is always the same. Otherwise it is a source, a field or a request.
	subject string
	// format follows the subject. details has a regular expression for each of its %s.
	format  string
	details []string
}

const (
	valuePattern = `(".*"|true|false)`
	wordsPattern = `( with .*("|true|false))?`
	afterPattern = `( after .+)?`
)

// recordDetails are an amount, a noun and some values, as in `one of its rows with kind "fee"`.
var recordDetails = []string{`([a-z]+ ){0,3}`, `(item|` + state.Kinds + `)s?`, wordsPattern}

var wordings = [...]wording{
	NotSettled:     {class: Unsettled, subject: "the run", format: "does not settle"},
	SetupFails:     {class: Changed, subject: "the setup", format: "fails"},
	MigrationFails: {class: Failed, subject: "the migration", format: "fails"},
	CannotStart:    {class: Failed, format: "cannot start%s", details: []string{`( again)?`}},
	Halts:          {class: Failed, format: "takes no new work"},
	FlowFails:      {class: Failed, subject: "the flow", format: "fails%s%s", details: []string{`( with ".+")?`, afterPattern}},
	FlowHangs:      {class: Failed, subject: "the flow", format: "does not end%s", details: []string{afterPattern}},

	OtherAnswer:    {class: Changed, format: "%s", details: []string{`is (accepted|not accepted|refused with \d+)`}},
	NoAnswer:       {class: Failed, format: "never gets an answer"},
	NotSent:        {class: Changed, format: "is not sent"},
	AcceptedTwice:  {class: Doubled, format: "is accepted twice"},
	RefusedForLong: {class: Changed, format: "is refused for long"},
	NeedsCache:     {class: Changed, format: "gets another answer without the cache"},
	Announces:      {class: Failed, format: "announces a write to %s that is rolled back", details: []string{`\S+`}},
	WrongAnswer:    {class: Changed, format: "is answered with another %s", details: []string{`\S+`}},
	OtherReply:     {class: Changed, subject: "an answer", format: "differs in %s", details: []string{`\S+`}},

	CallMissing:  {class: Missing, format: "is missing%s%s", details: []string{`( once| several times)?`, wordsPattern}},
	CallRepeated: {class: Doubled, format: "is repeated%s", details: []string{wordsPattern}},
	NotCalled:    {class: Changed, format: "is not called"},
	ReusesKey:    {class: Changed, format: "reuses its key with another body"},

	Lacks:      {class: Missing, format: "lacks %s%s%s", details: recordDetails},
	HasLost:    {class: Missing, format: "has lost %s%s%s", details: recordDetails},
	Repeats:    {class: Doubled, format: "repeats %s%s%s", details: recordDetails},
	HasAnother: {class: Changed, format: "has another %s%s%s", details: recordDetails},

	OtherWord:    {class: Changed, format: "is %s, not %s", details: []string{valuePattern, valuePattern}},
	NotSet:       {class: Changed, format: "is not set"},
	IsSet:        {class: Changed, format: "is set"},
	Higher:       {class: Changed, format: "is higher"},
	Lower:        {class: Changed, format: "is lower"},
	Later:        {class: Changed, format: "is later"},
	Earlier:      {class: Changed, format: "is earlier"},
	NotReplaced:  {class: Missing, format: "keeps its old value"},
	SharesID:     {class: Changed, format: "has one value in several records"},
	PastSequence: {class: Changed, format: "is ahead of its sequence"},
	OtherValue:   {class: Changed, format: "has another value"},
	OtherOrder:   {class: Changed, format: "is in another order"},
	OtherTarget:  {class: Changed, format: "refers to another record"},
	Matches:      {class: Changed, format: "matches %s", details: []string{`.+`}},
	DoesNotMatch: {class: Changed, format: "does not match %s", details: []string{`.+`}},
	MoreFields:   {class: Changed, format: "and more"},
}

// fill puts the details into the format. Those that are left out at the end are empty.
func (w wording) fill(details []string) string {
	var text strings.Builder
	for i, part := range strings.Split(w.format, "%s") {
		text.WriteString(part)
		if i < len(details) {
			text.WriteString(details[i])
		}
	}
	return text.String()
}

func (k Kind) says(details ...string) string { return wordings[k].fill(details) }

// Of returns the difference of this kind about a subject. That is "" for a kind that has its own.
func (k Kind) Of(subject string, details ...string) Difference {
	w := wordings[k]
	return Difference{Kind: k, Class: w.class, Subject: subject, Line: cmp.Or(w.subject, subject) + " " + w.fill(details)}
}

var patterns = sync.OnceValue(func() (all [len(wordings)]*regexp.Regexp) {
	for kind := NotSettled; int(kind) < len(wordings); kind++ {
		w := wordings[kind]
		subject := `\S`
		if w.subject != "" {
			subject = "^" + w.subject
		}
		all[kind] = regexp.MustCompile(subject + " " + w.fill(w.details) + "$")
	}
	return all
})

// parseKind returns the kind of a clause, or 0 if no run can have it. A clause about several fields
// has the kind of its last one.
func parseKind(clause string) Kind {
	for kind, pattern := range patterns() {
		if pattern != nil && pattern.MatchString(clause) {
			return Kind(kind)
		}
	}
	return 0
}

// FlowFailure returns a difference of the kind FlowFails or FlowHangs. assertion has the first
// words of the error, and after names the last request. Either may be empty.
func FlowFailure(kind Kind, assertion, after string) Difference {
	if assertion != "" {
		assertion = ` with "` + assertion + `"`
	}
	if after != "" {
		after = " after " + after
	}
	d := kind.Of("", assertion+after)
	d.Brief = kind.Of("").Line
	return d
}

// Answer is what the sender of a request believes in the end.
type Answer struct {
	IsAccepted bool
	// Refusal is a status below 500, or 0.
	Refusal int
}

func (a Answer) String() string {
	switch {
	case a.IsAccepted:
		return "is accepted"
	case a.Refusal != 0:
		return fmt.Sprint("is refused with ", a.Refusal)
	}
	return "is not accepted"
}

// answerField is the one field of an answer's record.
const answerField = "answer"

// Record returns the answer to a request as a part of the state.
func (a Answer) Record(request string) state.Record {
	record := state.New(state.Answer, request)
	record.Set(answerField, a.String())
	return record
}
