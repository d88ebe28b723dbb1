package outcome

// What has to be known before a record can be decoded: which parts of names are random, and which
// columns hold plain bytes.

import (
	"regexp"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// layout is learned before the values are. The zero value knows of nothing random.
type layout struct {
	sources *names
	// keys has the names of the members of each object.
	keys   map[column]*names
	opaque map[column]bool
}

// set is a set of texts.
type set map[string]bool

// inAll returns the texts that each of the sets has.
func inAll(sets []set) set {
	common := set{}
	for text := range sets[0] {
		count := 0
		for _, other := range sets {
			if other[text] {
				count++
			}
		}
		if count == len(sets) {
			common[text] = true
		}
	}
	return common
}

// names finds the codes that state.General takes for words, such as KQZMXW in the subject of a
// mail. A nil *names knows none.
type names struct {
	// words are in the names of every run. patterns are the names with * for any other word.
	words, patterns set
}

var wordOfName = regexp.MustCompile(`[\pL\d]+`)

// learn takes the names of each run of one workload.
func (n *names) learn(runs []set) {
	words := make([]set, len(runs))
	for i, run := range runs {
		words[i] = set{}
		for name := range run {
			for _, word := range wordOfName.FindAllString(name, -1) {
				words[i][word] = true
			}
		}
	}
	for word := range inAll(words) {
		n.words[word] = true
	}
	patterns := make([]set, len(runs))
	for i, run := range runs {
		patterns[i] = set{}
		for name := range run {
			patterns[i][n.pattern(name)] = true
		}
	}
	for pattern := range inAll(patterns) {
		if strings.Contains(pattern, "*") {
			n.patterns[pattern] = true
		}
	}
}

func newNames() *names { return &names{words: set{}, patterns: set{}} }

var stars = regexp.MustCompile(`\*([-_.]*\*)+`)

func (n *names) pattern(name string) string {
	starred := wordOfName.ReplaceAllStringFunc(name, func(word string) string {
		if n.words[word] {
			return word
		}
		return "*"
	})
	return stars.ReplaceAllString(starred, "*")
}

// general returns the pattern of a name, if the runs without faults have one.
func (n *names) general(name string) string {
	if n == nil || len(n.patterns) == 0 {
		return name
	}
	if pattern := n.pattern(name); n.patterns[pattern] {
		return pattern
	}
	return name
}

func (l *layout) decoder(r state.Record) decoder {
	return decoder{layout: l, source: l.sources.general(r.Source)}
}

// learn takes the runs of one workload.
func (l *layout) learn(w *workload) {
	sources := make([]set, len(w.runs))
	for i, run := range w.runs {
		sources[i] = set{}
		for _, r := range run.whole {
			sources[i][r.Source] = true
		}
	}
	l.sources.learn(sources)
	keys := map[column][]set{}
	for i, run := range w.runs {
		for _, r := range run.Records {
			d := l.decoder(r)
			d.sawBytes = func(c column) { l.opaque[c] = true }
			d.sawKey = func(parent column, key string) { setOf(keys, parent, i, len(w.runs))[key] = true }
			d.record(r)
		}
	}
	for parent, runs := range keys {
		if l.keys[parent] == nil {
			l.keys[parent] = newNames()
		}
		l.keys[parent].learn(runs)
	}
}

// setOf returns the set of one of several runs under a key, and makes it if need be.
func setOf[K comparable](all map[K][]set, key K, run, runs int) set {
	if all[key] == nil {
		all[key] = make([]set, runs)
	}
	if all[key][run] == nil {
		all[key][run] = set{}
	}
	return all[key][run]
}
