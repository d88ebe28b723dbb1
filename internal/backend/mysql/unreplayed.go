package mysql

// What the preloaded library does not reach. The result of a test names each that its statements,
// its schema or its settings mention.

import (
	"slices"
	"strings"
)

const (
	realTimer = "runs on real time, so a run that depends on it may not replay"
	realValue = "follows neither the seed nor virtual time, so a run that depends on its value may not replay"

	// These three explain a run that fails without faults.
	isRefused = "is refused"
	isOff     = "is turned off"
	neverRuns = "never runs its event"
)

// unreplayed has a few words of SQL for each limit.
var unreplayed = []struct{ words, problem string }{
	{"max_execution_time", realTimer},
	{"max_statement_time", realTimer},
	{"wait_timeout", "never ends an idle session"},
	{"idle_transaction_timeout", "never ends an idle session"},
	{"on schedule", neverRuns},
	{"local infile", isRefused},
	{"performance_schema", isOff},
	{"show status", realValue},
	{"processlist", realValue},
	{"innodb_trx", realValue},
	{"table_rows", realValue},
	{"data_length", realValue},
	{"server_uuid", realValue},
	{"@@hostname", realValue},
	{"match against", "ranks by statistics that a background thread keeps, so its scores may not replay"},
}

func unreplayedIn(sql string, mentioned names) (notes []string) {
	lower := strings.ToLower(sql)
	for _, limit := range unreplayed {
		if mentions(lower, mentioned, limit.words) {
			notes = append(notes, "MySQL's "+strings.ToUpper(limit.words)+" "+limit.problem)
		}
	}
	return notes
}

func mentions(sql string, mentioned names, words string) bool {
	switch words {
	case "max_execution_time", "@@hostname": // the first may be in a hint, which is a comment
		return strings.Contains(sql, words)
	case "on schedule":
		return strings.Contains(sql, "on schedule every") || strings.Contains(sql, "on schedule at")
	}
	for word := range strings.FieldsSeq(words) {
		if !mentioned[word] {
			return false
		}
	}
	return true
}

func (s *store) report(notes ...string) {
	for _, note := range notes {
		s.world.NotSimulated(note, note)
		endsWith := func(problem string) bool { return strings.HasSuffix(note, problem) }
		if slices.ContainsFunc([]string{isRefused, isOff, neverRuns}, endsWith) && !slices.Contains(s.refusals, note) {
			s.refusals = append(s.refusals, note)
		}
	}
}

// noteDefiner explains an error that a deployment with that account does not have.
func (s *store) noteDefiner(err error) {
	const unknownDefiner = 1449
	const note = "MySQL has only the accounts of root, so create the definer of each view, trigger and routine in Options.Schema"
	if hasCode(err, unknownDefiner) && !slices.Contains(s.refusals, note) {
		s.refusals = append(s.refusals, note)
	}
}

// Refusals implements backend.Refuser.
func (s *store) Refusals() []string { return s.refusals }
