package outcome

import (
	"regexp"
	"strings"
	"sync/atomic"
)

// Ignored has the tables and fields that the user leaves out of every comparison. A nil *Ignored
// has none.
type Ignored struct{ entries []*ignoredName }

type ignoredName struct {
	name    string
	pattern *regexp.Regexp
	line    *line
	// matched says that some run has had such a table or field.
	matched atomic.Bool
}

func (i *Ignored) add(name string, from *line) {
	pattern := regexp.MustCompile("^" + Glob(typography.Replace(name)) + `($|\.)`)
	i.entries = append(i.entries, &ignoredName{name: name, pattern: pattern, line: from})
}

// Glob returns the regular expression for a name in which * matches anything.
func Glob(name string) string {
	return strings.ReplaceAll(regexp.QuoteMeta(strings.ToValidUTF8(name, "*")), `\*`, ".*")
}

// Names lists the entries as the user has written them.
func (i *Ignored) Names() (names []string) {
	for _, entry := range i.entries {
		names = append(names, entry.name)
	}
	return names
}

// Has reports whether a whole source is ignored.
func (i *Ignored) Has(source string) bool { return i.matches(source) }

func (i *Ignored) matches(name string) (found bool) {
	if i == nil {
		return false
	}
	name = typography.Replace(name)
	for _, entry := range i.entries {
		if entry.pattern.MatchString(name) {
			entry.matched.Store(true)
			found = true
		}
	}
	return found
}
