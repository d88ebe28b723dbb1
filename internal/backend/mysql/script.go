package mysql

// Requests with several statements, such as a migration file. The server runs them one by one, so
// it stops between two if it is killed or finds its client gone.

import (
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/backend/mysql/wire"
)

// cutsIn returns the offset of each semicolon between two statements. It goes no further than a
// trigger, a routine or a block, whose own semicolons only a parser could tell from those.
func cutsIn(tokens []token) (cuts []int) {
	for i, t := range tokens {
		if wordAt(tokens, i-1) == ";" && hasBody(firstStatement(tokens[i:])) {
			break
		}
		if t.word == ";" && wordAt(tokens, i+1) != ";" {
			cuts = append(cuts, t.start)
		}
	}
	return cuts
}

// hasBody reports whether a statement may have further statements inside. It takes the tokens up to
// the first semicolon.
func hasBody(tokens []token) bool {
	switch wordAt(tokens, 0) {
	case "if", "case", "loop", "while", "repeat", "for":
		return true
	case "create", "alter":
		return isOneOf(definedKind(tokens), routines...)
	}
	for i, t := range tokens { // a label may come first
		if t.word == "atomic" && wordAt(tokens, i-1) == "not" && wordAt(tokens, i-2) == "begin" {
			return true
		}
	}
	return false
}

var routines = []string{"trigger", "procedure", "function", "event"}

// definedKind returns the keyword for the object of a CREATE or an ALTER. Only options and a
// definer precede it. After it, the same words may be names.
func definedKind(tokens []token) string {
	for i, t := range tokens {
		isOther := isOneOf(t.word, "table", "view", "index", "database", "schema", "sequence", "user", "role", "server", "tablespace")
		isOfDefiner := isOneOf(wordAt(tokens, i-1), "=", "@")
		if (isOther || isOneOf(t.word, routines...)) && !isOfDefiner {
			return t.word
		}
	}
	return ""
}

// cutScript runs before a request. It says where a cut would leave a part of the work committed,
// and shortens the request if a fault asks for that.
func (c *session) cutScript(r *request) {
	cuts := r.statement.cuts
	isAtomic := c.transaction.isOpen || c.transaction.isImplicit || isOneOf(r.statement.verbs[0], "begin", "start")
	commitsParts := r.effects.defines || (len(r.effects.written) > 0 && !isAtomic)
	if r.command != wire.Query || !c.takesScripts || !commitsParts {
		return
	}
	r.op.Access.Cuts = len(cuts)
	if fault, ok := c.client.Injected(faults.CutScript); ok && len(cuts) > 0 {
		count := min(max(1, fault.Count), len(cuts))
		r.data = wire.Command(wire.Query, r.statement.sql[:cuts[count-1]])
		r.isCut = true
	}
}
