// Package sqltext has what the first words of a statement say, for every SQL store: the name of its
// injection point, and its part in a transaction. Only the server knows which tables it touches.
package sqltext

import (
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/internal/core/text/redact"
)

// Statement is the description of one text.
type Statement struct {
	// Point names it by its store, its verb and its first table, such as postgres.update.jobs.
	Point string
	// Text is one line without comments. If IsSecret is set, Text has no literals, and the
	// parameters must not be shown either.
	Text     string
	IsSecret bool
	// HidesStrings says that it names a column such as a token. Any string parameter may be one.
	HidesStrings bool
	access       operation.Access
	configures   bool
}

// Dialect says how a store quotes.
type Dialect struct {
	Store string
	// Literal matches a string. LiteralOrComment also matches a comment, but only outside strings.
	Literal, LiteralOrComment *regexp.Regexp
	// NameQuotes has the characters around a quoted name.
	NameQuotes string
	// HasEscapes says that only Literal finds the end of a string, and counting quotes does not.
	HasEscapes bool
}

// Describe is slow enough that a store should remember its results.
func (d Dialect) Describe(sql string) Statement {
	sql = d.LiteralOrComment.ReplaceAllStringFunc(sql, func(match string) string {
		if strings.ContainsAny(match[:1], "-/#") {
			return " "
		}
		return match
	})
	s := Statement{Text: strings.Join(strings.Fields(sql), " ")}
	if s.Text == "" || s.Text == ";" {
		s.Text = "ping"
	}
	lower := strings.ToLower(s.Text)
	s.IsSecret = slices.ContainsFunc(secretWords, func(word string) bool { return strings.Contains(lower, word) })
	if s.IsSecret {
		s.Text = d.Literal.ReplaceAllString(s.Text, "'…'")
	}
	s.HidesStrings = IsSecretColumn(lower)
	s.configures = hasSetting(d.Literal.ReplaceAllString(lower, " "))
	words := d.wordsOf(lower)
	s.Point = d.Store + "." + words[0]
	table := firstTable(words)
	if table != "" {
		s.Point += "." + table
		s.access.Target = state.Safe(table)
	}
	if match := definition.FindStringSubmatch(strings.Join(words, " ")); match != nil {
		table = match[1]
		s.access.Defines = true
	}
	s.access.Subject = table[strings.LastIndexByte(table, '.')+1:]
	s.access.Boundary = boundaryOf(words)
	if s.access.Boundary >= operation.Savepoint {
		s.access.Savepoint = words[len(words)-1]
	}
	return s
}

// Op returns the operation of one execution, which the store completes.
func (s Statement) Op() operation.Op {
	op := operation.At(s.Point)
	op.Does = verbEffects[op.Verb]
	if s.configures {
		op.Does |= operation.Configures
	}
	op.Access = new(s.access)
	return op
}

// hasSetting takes a text in lower case, without its literals.
func hasSetting(sql string) bool {
	for statement := range strings.SplitSeq(sql, ";") {
		verb, rest, _ := strings.Cut(strings.TrimSpace(statement), " ")
		scope, _, _ := strings.Cut(rest, " ")
		switch verb {
		case "use", "attach", "pragma":
			return true
		case "set":
			if !slices.Contains([]string{"local", "transaction", "constraints", "global"}, scope) {
				return true
			}
		}
	}
	return false
}

var secretWords = []string{"password", "secret", " identified by", " identified with", " identified via"}

// IsSecretColumn reports whether no output may show the values of a column.
func IsSecretColumn(name string) bool { return redact.IsSecretName(name) }

// Hidden stands for a string that is not shown.
const Hidden = `"…"`

var verbEffects = map[string]operation.Effect{
	"select": operation.Reads,
	"insert": operation.Writes, "replace": operation.Writes, "update": operation.Writes, "delete": operation.Writes,
}

var definition = regexp.MustCompile(`\b(?:alter|drop) table (?:if exists |only )*(\S+)`)

// wordsOf returns at least one word, and none from a literal.
func (d Dialect) wordsOf(sql string) (words []string) {
	if d.HasEscapes {
		sql = d.Literal.ReplaceAllString(sql, " ")
	}
	for _, quote := range d.NameQuotes {
		sql = strings.ReplaceAll(sql, string(quote), "")
	}
	for i, part := range strings.Split(sql, "'") {
		if i%2 == 0 {
			words = append(words, strings.FieldsFunc(part, func(r rune) bool {
				return r != '_' && r != '.' && !unicode.IsLetter(r) && !unicode.IsDigit(r)
			})...)
		}
	}
	if len(words) == 0 {
		return []string{"statement"}
	}
	return words
}

// firstTable is only a guess, but kept plans name their calls by it.
func firstTable(words []string) string {
	for i, word := range words[1:] {
		if slices.Contains([]string{"from", "into", "update", "copy"}, words[i]) && word != "select" {
			return word
		}
	}
	return ""
}

func boundaryOf(words []string) operation.Boundary {
	switch words[0] {
	case "begin", "start":
		return operation.Begin
	case "commit", "end":
		return operation.Commit
	case "savepoint":
		return operation.Savepoint
	case "rollback", "abort":
		if slices.Contains(words, "to") {
			return operation.RollbackToSavepoint
		}
		return operation.Rollback
	}
	return 0
}
