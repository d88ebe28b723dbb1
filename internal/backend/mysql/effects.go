package mysql

// What a text may do, before it runs. This goes by its words, and errs towards too much: a column
// counts as the table of the same name. MySQL corrects that afterwards; see correctAccess.

import (
	"maps"
	"slices"
	"strings"
)

// names is a set of words in lower case. Any of them may be the name of an object.
type names map[string]bool

// effects describes a statement, a script, or the body of a view, a trigger or a routine.
type effects struct {
	mentioned, written names
	redefined          names // of the objects that may exist already
	// removes says that it may update or delete rows, which foreign keys pass on.
	removes bool
	defines bool
	// isDynamic says that it runs SQL that its text does not show.
	isDynamic   bool
	setsGlobals bool
	// isIrreversible says that only a new server undoes it.
	isIrreversible bool
	// grants says that it gives or takes a privilege.
	grants     bool
	unreplayed []string
}

func newEffects() effects { return effects{mentioned: names{}, written: names{}, redefined: names{}} }

func isOneOf(word string, words ...string) bool { return slices.Contains(words, word) }

func effectsOf(sql string) effects {
	e := newEffects()
	tokens := tokenize(sql)
	for i, t := range tokens {
		if t.name == "" {
			continue
		}
		e.mentioned[t.name] = true
		if before := wordAt(tokens, i-1); before != "." && before != "show" {
			e.addKeyword(before, tokens[i:])
		}
	}
	e.unreplayed = unreplayedIn(sql, e.mentioned)
	e.setsGlobals = e.mentioned["set"] && (e.mentioned["global"] || e.mentioned["persist"])
	e.isIrreversible = e.isIrreversible || e.written["mysql"] || e.redefined["mysql"]
	return e
}

// addKeyword notes the statement that begins with the first token, if one does.
func (e *effects) addKeyword(before string, tokens []token) {
	word := tokens[0].word
	next := wordAt(tokens, 1)
	e.grants = e.grants || (before == ";" && isOneOf(word, "grant", "revoke"))
	switch word {
	case "insert", "replace", "update", "delete", "load":
		isFunction := next == "(" && word != "update"
		if isFunction || isOneOf(before, "for", "on", "or", "before", "after") {
			return
		}
		e.removes = e.removes || word != "insert"
		if before != "key" { // ON DUPLICATE KEY UPDATE goes on with columns
			e.written.add(targets(tokens))
		}
	case "create", "alter", "drop", "rename", "truncate", "analyze", "optimize", "repair":
		if isOneOf(next, "(", ",", "=", "temporary", "prepare") || before == "explain" {
			return
		}
		e.defines = true
		e.isIrreversible = e.isIrreversible || isOneOf(next, "tablespace", "server", "instance") || (word == "alter" && next == "user")
		if word != "create" || !isOneOf(next, "table", "database", "schema") {
			e.redefined.add(firstStatement(tokens))
		}
	case "execute":
		e.isDynamic = true
	case "xa", "install", "uninstall", "revoke":
		e.isIrreversible = e.isIrreversible || before == ";"
	case "set":
		e.isIrreversible = e.isIrreversible || (before == ";" && next == "password")
	}
}

func (n names) add(tokens []token) {
	for _, t := range tokens {
		if t.name != "" {
			n[t.name] = true
		}
	}
}

func firstStatement(tokens []token) []token {
	if end := slices.IndexFunc(tokens, func(t token) bool { return t.word == ";" }); end >= 0 {
		return tokens[:end]
	}
	return tokens
}

// targets returns the part of a write that names its tables. All tables of a join count.
func targets(tokens []token) []token {
	hasJoins := isOneOf(tokens[0].word, "update", "delete")
	depth := 0
	for i, t := range tokens {
		isClause := isOneOf(t.word, "set", "values", "select", "where") && wordAt(tokens, i-1) != "."
		if t.word == ";" || (isClause && depth == 0) || (t.word == "(" && !hasJoins) {
			return tokens[:i]
		}
		depth += strings.Count(t.word, "(") - strings.Count(t.word, ")")
	}
	return tokens
}

func (e *effects) merge(other effects) {
	maps.Copy(e.mentioned, other.mentioned)
	maps.Copy(e.written, other.written)
	maps.Copy(e.redefined, other.redefined)
	e.removes = e.removes || other.removes
	e.defines = e.defines || other.defines
	e.isDynamic = e.isDynamic || other.isDynamic
	e.setsGlobals = e.setsGlobals || other.setsGlobals
	e.isIrreversible = e.isIrreversible || other.isIrreversible
}

// follow adds the effects of the views, triggers, routines and foreign keys that a text reaches.
func (c catalog) follow(direct effects) effects {
	e := newEffects()
	e.merge(direct)
	for {
		size := len(e.mentioned) + len(e.written)
		removed := e.removes
		for _, o := range c {
			e.reach(o)
		}
		if size == len(e.mentioned)+len(e.written) && removed == e.removes {
			return e
		}
	}
}

func (e *effects) reach(o *object) {
	switch {
	case o.kind == isTrigger:
		if e.written[strings.ToLower(o.table)] {
			e.merge(o.body)
		}
	case o.kind == isTable:
		e.reachTable(o)
	case e.mentioned[o.word]:
		e.merge(o.body)
		if o.kind == isView && e.written[o.word] {
			maps.Copy(e.written, o.body.mentioned)
		}
	}
}

func (e *effects) reachTable(o *object) {
	if o.isSequence && e.mentioned[o.word] {
		e.written[o.word] = true
	}
	for _, r := range o.references {
		if e.written[o.word] {
			e.mentioned[r.table] = true
		}
		if e.removes && e.written[r.table] {
			e.mentioned[o.word] = true
			if r.cascades {
				e.written[o.word] = true
			}
		}
	}
}
