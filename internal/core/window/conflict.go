package window

// Over which data a call can conflict with another. In doubt it can, since a race too many costs
// only some runs.

import (
	"regexp"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
)

// AnyObject is the Touch.Object of a call that has no single table or key, such as a script. Files
// is that of every operation on a file.
const AnyObject, Files = "(any)", "(files)"

var (
	// severalKeys matches the text of such a command of Redis.
	severalKeys = regexp.MustCompile(`^(EVAL|FCALL|RENAME|COPY|[LS]MOVE|RPOPLPUSH|\w+STORE|MSET|(MGET|DEL|UNLINK|EXISTS) \S+ )`)
	// function matches a call in SQL, and builtIn the common names that touch no table.
	function = regexp.MustCompile(`([\w.]+)"?\(`)
	builtIn  = regexp.MustCompile(`^(pg_.*|current_.*|now|version|nextval|set_config|hashtext|unnest|generate_series)$`)
)

// contested returns Touch.Object.
func (s *step) contested() string {
	switch {
	case s.Backend == faultspec.Files:
		return Files
	case s.Backend == faultspec.Redis && severalKeys.MatchString(s.text), s.callsRoutine():
		return AnyObject
	case s.Backend == faultspec.Postgres: // another statement may leave the schema out
		return s.object[strings.LastIndexByte(s.object, '.')+1:]
	}
	return s.object
}

// callsRoutine reports whether a statement leaves its work to a function or a procedure.
func (s *step) callsRoutine() bool {
	if s.Backend != faultspec.Postgres {
		return false
	}
	if s.Verb != "select" {
		return s.Verb == "call" || s.Verb == "do"
	}
	if s.object != "" && !strings.Contains(strings.ToLower(s.text), s.object+"(") { // it is a table
		return false
	}
	return slices.ContainsFunc(function.FindAllStringSubmatch(strings.ToLower(s.text), -1), func(match []string) bool {
		return !builtIn.MatchString(match[1])
	})
}

// mayWrite returns Touch.MayWrite.
func (s *step) mayWrite() bool {
	switch {
	case s.changes, s.Has(operation.Writes):
		return true
	case s.Backend == faultspec.Redis:
		return s.mayChange()
	}
	return s.callsRoutine() || (s.Backend == faultspec.Postgres && slices.Contains([]string{"with", "merge", "copy"}, s.Verb))
}
