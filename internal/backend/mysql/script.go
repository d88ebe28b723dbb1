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
	verb := ""
	for i, t := range tokens {
		if wordAt(tokens, i-1) == ";" {
			verb = t.word
		}
		hasBody := isOneOf(verb, "create", "alter") && isOneOf(t.word, "trigger", "procedure", "function", "event")
		if hasBody || isOneOf(verb, "if", "case", "loop", "while", "repeat", "for") || t.word == "atomic" {
			break
		}
		if t.word == ";" && wordAt(tokens, i+1) != ";" {
			cuts = append(cuts, t.start)
		}
	}
	return cuts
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
