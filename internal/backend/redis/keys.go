package redis

// The keys of a command, by the key specifications of a real server. A test writes keys.txt.

import (
	_ "embed"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// keyTable has a line for each command or subcommand: its name, "write", "read" or "none", and a
// word for each keySpec.
//
//go:embed keys.txt
var keyTable string

// usage is a line of that table.
type usage struct {
	reads, writes bool
	specs         []keySpec
}

// keySpec locates some keys, as in the reply of COMMAND.
type keySpec struct {
	writes bool
	// The keys begin at an index, or after the first keyword from there, unless that is "-".
	index   int
	keyword string
	// find is "range", "keynum" or "unknown". The fields after it are for a range.
	find              string
	last, step, limit int
}

var usages = func() map[string]usage {
	all := map[string]usage{}
	for line := range strings.Lines(keyTable) {
		words := strings.Fields(line)
		u := usage{reads: words[1] == "read", writes: words[1] == "write"}
		for _, word := range words[2:] {
			var s keySpec
			_, err := fmt.Sscan(strings.ReplaceAll(word, ",", " "), &s.writes, &s.index, &s.keyword, &s.find, &s.last, &s.step, &s.limit)
			if err != nil {
				panic(err)
			}
			u.specs = append(u.specs, s)
		}
		all[words[0]] = u
	}
	return all
}()

func usageOf(command []string) (usage, bool) {
	u, ok := usages[command[0]]
	if !ok && len(command) > 1 {
		u, ok = usages[command[0]+"|"+strings.ToUpper(command[1])]
	}
	return u, ok
}

// keysIn reports false if the specification does not tell.
func (s keySpec) keysIn(command []string) (keys []string, ok bool) {
	if s.find == "unknown" || s.index < 0 {
		return nil, false
	}
	rest := command[min(s.index, len(command)):]
	if s.keyword != "-" {
		at := slices.IndexFunc(rest, func(word string) bool { return strings.EqualFold(word, s.keyword) })
		if at < 0 {
			return nil, true
		}
		rest = rest[at+1:]
	}
	count := s.last + 1
	switch {
	case len(rest) == 0:
	case s.find == "keynum":
		count, _ = strconv.Atoi(rest[0]) // the server refuses anything else
		rest = rest[1:]
	case s.last < 0:
		count += len(rest) / max(1, s.limit)
	}
	for i := 0; i < min(count, len(rest)); i += s.step {
		keys = append(keys, rest[i])
	}
	return keys, true
}
