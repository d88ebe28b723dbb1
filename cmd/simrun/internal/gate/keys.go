package gate

import (
	"fmt"
	"strings"
)

// sectionKeys has the keys of each section whose entries are mappings. The help lists them.
var sectionKeys = map[string][]string{
	"tests": {"packages", "budget", "timeout", "keep-going"},
	"stress": {
		"packages", "budget", "timeout", "margin", "faults", "race", "no-race", "no-real-runs", "short", "run",
		"skip", "tags", "seed", "shuffle", "against",
	},
	"chaos": {
		"scenario", "variant", "duration", "seed", "workers", "worker", "publish", "load", "database",
		"uri-env", "mongodb", "concurrency", "known", "ignore", "url-env", "mock", "allow",
		"idempotency-header", "idempotency-field", "idempotency-window", "idempotency-scope", "unguarded", "step-down",
	},
	"table": {
		"mongodb", "variant", "worker", "publish", "workers", "database", "uri-env", "concurrency",
		"single-faults", "only", "publisher", "queue", "parallel", "known", "ignore", "url-env", "mock",
		"allow", "idempotency-header", "idempotency-field", "idempotency-window", "idempotency-scope",
		"unguarded", "real-time", "describe", "redis-env", "postgres-env", "setup",
	},
	"scenarios": {"names", "variants", "runs", "seed", "schedule", "guard"},
	"search":    {"strategy", "runs", "seed", "depth", "coverage", "exercised"},
}

// Help describes a section for "simrun help gate": the command that it runs, and its keys.
func Help(section, command string) string {
	const width, indent = 79, 13
	var text strings.Builder
	line := fmt.Sprintf("  %-*s %q:", indent-2, section, command)
	for word := range strings.FieldsSeq(strings.Join(sectionKeys[section], ", ")) {
		if len(line)+1+len(word) > width {
			text.WriteString(line + "\n")
			line = strings.Repeat(" ", indent)
		}
		line += " " + word
	}
	return text.String() + line + "\n"
}
