package outcome

// What has to be known before a record can be decoded: which parts of names are random, and which
// columns hold plain bytes.

import (
	"maps"
	"regexp"
	"slices"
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
	common := inAll(patterns)
	for _, ofRun := range patterns {
		for pattern := range ofRun {
			if strings.Contains(pattern, "*") && (common[pattern] || coversAll(pattern, patterns)) {
				n.patterns[pattern] = true
			}
		}
	}
}

// coversAll reports whether a pattern stands for a name of each run.
func coversAll(pattern string, runs []set) bool {
	return !slices.ContainsFunc(runs, func(run set) bool {
		return !slices.ContainsFunc(slices.Collect(maps.Keys(run)), func(other string) bool { return covers(pattern, other) })
	})
}

// covers reports whether another pattern has only further pieces of a random value in the place of
// each *. Signs such as those of base64 cut that value into pieces, which may even look like words.
func covers(pattern, other string) bool {
	start, rest, hasStar := strings.Cut(pattern, "*")
	other, ok := strings.CutPrefix(other, start)
	if !hasStar || !ok {
		return ok && other == ""
	}
	for end := 1; end <= len(other) && other[end-1] != ':'; end++ {
		if piece := other[:end]; strings.Contains(piece, "*") && !longWord.MatchString(piece) && covers(rest, other[end:]) {
			return true
		}
	}
	return false
}

// longWord matches a word of every run that a random value is unlikely to have by chance.
var longWord = regexp.MustCompile(`[\pL\d]{3}`)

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
	own := n.pattern(name)
	if n.patterns[own] {
		return own
	}
	for _, pattern := range slices.Sorted(maps.Keys(n.patterns)) {
		if covers(pattern, own) {
			return pattern
		}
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
