package mysql

// How statements appear in the journal. Nothing here changes what the server gets.

import (
	"fmt"
	"regexp"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/fencepost-sim/fencepost/internal/backend/mysql/wire"
	"github.com/fencepost-sim/fencepost/internal/backend/sqltext"
	"github.com/fencepost-sim/fencepost/internal/core/world/backend"
)

// statement is the text of one request, which may be a script.
type statement struct {
	sqltext.Statement
	sql     string
	verbs   []string // the first word of each part; there is at least one
	effects effects
	spans   []span
	cuts    []int // see cutsIn
	// hasLockingClause says that a query in it waits for the locks of its rows.
	hasLockingClause bool
}

const literalPattern = `(?s)'(?:[^'\\]|\\.)*'|"(?:[^"\\]|\\.)*"`

var dialect = sqltext.Dialect{
	Store: "mysql", NameQuotes: "`", HasEscapes: true,
	Literal:          regexp.MustCompile(literalPattern + `|\b0x\w+`),
	LiteralOrComment: regexp.MustCompile(literalPattern + "|`[^`]*`" + `|(?:--[ \t\r]|#)[^\n]*|--\n|/\*M?!\d*|/\*.*?\*/`),
}

func newStatement(sql string) *statement {
	tokens := tokenize(sql)
	s := &statement{Statement: dialect.Describe(sql), sql: sql, effects: effectsOf(sql), spans: spansIn(sql, tokens)}
	s.cuts = cutsIn(tokens)
	s.hasLockingClause = hasLockingClause(tokens)
	s.Text = strings.ToValidUTF8(s.Text, "?") // an interpolated blob is raw
	for i := range max(1, len(tokens)) {
		if wordAt(tokens, i-1) == ";" {
			s.verbs = append(s.verbs, wordAt(tokens, i))
		}
	}
	return s
}

func (s *statement) show(parameters []wire.Value) string {
	if s.IsSecret || len(parameters) == 0 {
		return s.Text
	}
	var shown []string
	for i, value := range parameters {
		text := showValue(value)
		if s.HidesStrings && strings.HasPrefix(text, `"`) {
			text = sqltext.Hidden
		}
		shown = append(shown, fmt.Sprintf("$%d = %s", i+1, text))
	}
	return s.Text + " -- " + strings.Join(shown, ", ")
}

// showValue shows times relative to now, so that a timeline shows leases.
func showValue(v wire.Value) string {
	if ahead, ok := untilTime(v.Text); ok {
		return strings.Replace("now+"+ahead.Round(time.Millisecond).String(), "+-", "-", 1)
	}
	switch {
	case v.Kind == wire.Null, v.Kind == wire.Number:
		return v.SQL()
	case v.Kind == wire.Bytes, !utf8.ValidString(v.Text):
		return fmt.Sprintf("%d bytes", len(v.Text))
	}
	return fmt.Sprintf("%.40q", v.Text)
}

// temporaryName has the server's process ID.
var temporaryName = regexp.MustCompile(`#sql[-\w]+`)

// showError omits the quoted part of a secret statement's error, which may be one of its values.
func (s *statement) showError(err error) string {
	if err == nil {
		return ""
	}
	const unknownColumn, noDefault = 1054, 1364
	text := strings.ToValidUTF8(err.Error(), "?")
	if strings.Contains(text, "#sql") {
		text = temporaryName.ReplaceAllString(text, "#sql")
	}
	quotesName := hasCode(err, unknownColumn) || hasCode(err, noDefault) || hasCode(err, noSuchTable)
	if before, _, ok := strings.Cut(text, " '"); ok && (s.IsSecret || s.HidesStrings) && !quotesName {
		return before + " '…'"
	}
	return text
}

// summarize fills the rows, the text and the values of a reply.
func (r *request) summarize(results []wire.Result, reply *backend.Reply) {
	reply.Text = "ok"
	for _, result := range results {
		reply.Rows += int64(result.Len()) + int64(result.Matched)
		if result.Columns != nil || len(r.effects.written) > 0 {
			reply.Text = fmt.Sprint(strings.ToUpper(r.op.Verb), " ", reply.Rows)
		}
		if result.Affected != result.Matched { // the program sees the former
			reply.Text += fmt.Sprintf(" (%d changed)", result.Affected)
		}
		if result.Len() > 0 && reply.Values == "" && !r.statement.IsSecret {
			reply.Values = r.firstValues(result)
		}
	}
}

// firstValues describes the start of the first row, such as "id = 7, owner = NULL".
func (r *request) firstValues(result wire.Result) string {
	const maxValues = 4
	decode := result.Row
	if r.command == wire.Execute {
		decode = result.BinaryRow
	}
	var shown []string
	for i, value := range decode(0) {
		switch name := result.Columns[i].Name; {
		case i == maxValues:
			return strings.Join(shown, ", ") + ", …"
		case sqltext.IsSecretColumn(name):
			shown = append(shown, name+" = …")
		default:
			shown = append(shown, name+" = "+showValue(value))
		}
	}
	return strings.Join(shown, ", ")
}
