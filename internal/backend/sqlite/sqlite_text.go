package sqlite

// How a statement appears in the journal.

import (
	"database/sql"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/fencepost-sim/fencepost/internal/backend/sqltext"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
	"github.com/fencepost-sim/fencepost/internal/core/text/redact"
)

var dialect = sqltext.Dialect{
	Store: "sqlite", NameQuotes: "\"`[]",
	Literal:          regexp.MustCompile(`'[^']*'|"[^"]*"`), // an unknown name in quotes is a string
	LiteralOrComment: regexp.MustCompile(`(?s)'[^']*'|"[^"]*"|` + "`[^`]*`" + `|\[[^\]]*\]|--[^\n]*|/\*.*?\*/`),
}

// encryptionKey matches from the key of an encrypted database to the end of the text.
var encryptionKey = regexp.MustCompile(`(?i)(\b(?:pragma (?:\S+\.)?|(?:attach|vacuum)\b.*?\b)(?:hex|text)?(?:re)?key\b).*`)

// folder matches that of an absolute path, which differs from run to run.
var folder = regexp.MustCompile(`([\s'"]|file:)/[^\s'"]*/`)

type statement struct {
	sqltext.Statement
	// isScript says that the text may have several statements. isPlain says that it has one, which
	// reads or writes rows.
	isScript, isPlain bool
	// mayChangeRows says that it is plain, and has the keyword of a write.
	mayChangeRows bool
	// readsChanges says that it calls changes(), and readsRowID last_insert_rowid().
	readsChanges, readsRowID bool
}

var plainVerbs = []string{"select", "insert", "replace", "update", "delete", "with", "values"}

var (
	changesRows = regexp.MustCompile(`(?i)\b(insert|update|delete|replace\s+into)\b`)
	changesCall = regexp.MustCompile(`(?i)\bchanges\s*\(`)
)

func describe(query string) *statement {
	s := &statement{Statement: dialect.Describe(query)}
	s.IsSecret = s.IsSecret || encryptionKey.MatchString(s.Text)
	s.Text = encryptionKey.ReplaceAllString(s.Text, "$1 …")
	s.Text = folder.ReplaceAllString(s.Text, "$1…/")
	bare := dialect.LiteralOrComment.ReplaceAllString(query, " ")
	s.isScript = strings.Contains(strings.TrimRight(bare, "; \t\r\n"), ";")
	s.isPlain = !s.isScript && slices.Contains(plainVerbs, s.Op().Verb)
	s.mayChangeRows = s.isPlain && changesRows.MatchString(bare)
	s.readsChanges = changesCall.MatchString(bare)
	s.readsRowID = strings.Contains(strings.ToLower(bare), "last_insert_rowid")
	return s
}

// described is shared by all runs, which send the same few texts.
var described = struct {
	sync.Mutex
	byText sqltext.Cache[statement]
}{byText: sqltext.Cache[statement]{}}

// statementOf works outside the simulation, so that a run does not depend on earlier ones.
func statementOf(query string) (s *statement) {
	hooks.Runtime.Outside(func() {
		described.Lock()
		defer described.Unlock()
		s = described.byText.Get(query, describe)
	})
	return s
}

func (s *statement) errorText(err error) string {
	text := folder.ReplaceAllString(redact.Text(err.Error()), "$1…/")
	if s.IsSecret { // a syntax error quotes the statement
		return dialect.Literal.ReplaceAllString(text, "'…'")
	}
	return text
}

// parameters shows no strings, since a statement need not name the column of a secret.
func (s *statement) parameters(args []any) string {
	const most = 8
	if s.IsSecret {
		return ""
	}
	var shown []string
	for i, arg := range args[:min(len(args), most)] {
		if named, ok := arg.(sql.NamedArg); ok {
			arg = named.Value
		}
		switch arg.(type) {
		case bool, int, int32, int64, uint, uint32, uint64, float64:
			shown = append(shown, fmt.Sprintf("?%d = %v", i+1, arg))
		}
	}
	return strings.Join(shown, ", ")
}
