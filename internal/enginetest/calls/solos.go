package calls

// A random fault seldom meets the one call of a long script whose arguments make it harmful. So the
// calls that write also run alone, where a run is short enough to try every fault at every step.

import "slices"

// Solos returns short scripts that end in a call of the drawn scripts. Together they have each
// value of each call that writes, both inside a transaction and outside, and no masked call.
func Solos(scripts []Script) (solos []Script) {
	type setting struct {
		kind          *Kind
		param, choice int
		inTransaction bool
	}
	met := map[setting]bool{}
	for _, script := range scripts {
		for _, call := range script {
			if call.get("transaction") == "" || len(call.Masking()) > 0 {
				continue
			}
			before := len(met)
			for p, choice := range call.Choices {
				met[setting{call.Kind, p, choice, call.get("transaction") != "none"}] = true
			}
			if len(met) > before {
				solos = append(solos, Script{script[0], script.subscriptionTo(call.get("topic")), call})
			}
		}
	}
	return solos
}

// subscriptionTo returns the first for a topic. A drawn script has one for each.
func (s Script) subscriptionTo(topic string) Call {
	return s[slices.IndexFunc(s, func(c Call) bool { return c.Kind.Name == "subscribe" && c.get("topic") == topic })]
}

// Sequels returns a script for each operator's action on each target, in which a new group takes
// over before any replica can repair what a fault has left of that action.
func Sequels() (sequels []Script) {
	for _, kind := range Kinds {
		if kind.index("dry-run") < 0 {
			continue
		}
		actions := []string{kind.Name}
		if i := kind.index("target"); i >= 0 {
			actions = nil
			for _, target := range kind.Params[i].Values {
				actions = append(actions, kind.Name+" target="+target)
			}
		}
		for _, action := range actions {
			// The dry run brings the target about while a replica still works.
			lines := []string{"open", "subscribe", action + " dry-run=yes", "unsubscribe", action, "subscribe replica=successor", "wait span=8s"}
			var script Script
			for _, line := range lines {
				script = append(script, written(line))
			}
			sequels = append(sequels, script)
		}
	}
	return sequels
}
