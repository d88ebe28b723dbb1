package revision

// Where a line of one side is on the other. A line is followed by its function and its statements,
// so it may move within its file or to another one, and may be formatted anew.

import (
	"math"
	"path/filepath"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
)

// code has the files that differ between the sides.
type code struct{ revision, tree *version }

// version is one side of code.
type version struct {
	files      map[string]sourceFile
	statements []statement
	// counts has the number of equal statements in a function, and texts all that a function has.
	counts map[statementKey]int
	texts  map[function]string
}

type statementKey struct {
	function function
	text     string
}

func (s statement) key() statementKey { return statementKey{s.function, s.text} }

func parseVersion(root string, names []string) *version {
	v := &version{files: map[string]sourceFile{}, counts: map[statementKey]int{}, texts: map[function]string{}}
	for _, name := range names {
		v.files[name] = parseFile(root, name)
		v.statements = append(v.statements, v.files[name].statements...)
	}
	parts := map[function][]string{}
	for _, s := range v.statements {
		v.counts[s.key()]++
		parts[s.function] = append(parts[s.function], s.text)
	}
	for f, texts := range parts {
		v.texts[f] = strings.Join(texts, "\n")
	}
	return v
}

// compareCode parses the Go files that differ, among those that git sees as changed and some more.
func (r *Revision) compareCode(more []string) code {
	names := slices.Concat(r.changed, more)
	slices.Sort(names)
	names = slices.DeleteFunc(slices.Compact(names), func(name string) bool {
		return filepath.Ext(name) != ".go" || sameContent(filepath.Join(r.tree, name), filepath.Join(r.Root, name))
	})
	return code{revision: parseVersion(r.Root, names), tree: parseVersion(r.tree, names)}
}

// codeAround is compareCode for all files of a folder.
func (r *Revision) codeAround(folder string) code {
	if _, ok := r.compared[folder]; !ok {
		var names []string
		for _, name := range goFiles(filepath.Join(r.tree, folder), filepath.Join(r.Root, folder)) {
			names = append(names, filepath.Join(folder, name))
		}
		r.compared[folder] = r.compareCode(names)
	}
	return r.compared[folder]
}

// changedFunctions returns the functions in some files of the working tree that the revision lacks,
// or has with other statements.
func (r *Revision) changedFunctions(files []string) []finding.Lines {
	c := r.compareCode(files)
	var changed []finding.Lines
	for _, name := range files {
		file := c.tree.files[name]
		for _, lines := range file.functions {
			differs := func(s statement) bool {
				overlaps := s.from <= lines.To && lines.From <= s.to
				return overlaps && c.tree.texts[s.function] != c.revision.texts[s.function]
			}
			if slices.ContainsFunc(file.statements, differs) {
				lines.File = filepath.ToSlash(asBuilt(filepath.Join(r.tree, name)))
				changed = append(changed, lines)
			}
		}
	}
	return changed
}

// Moved is where a line of one side may be on the other.
type Moved struct {
	// Places is empty for a line that the other side lacks. Each has only the name of its file.
	Places []finding.Lines
	// Rewritten says that the line has a statement which the other side lacks in that function.
	// Places then has the statements that may stand for it.
	Rewritten bool
}

// ToRevision follows a line of the working tree. A rewritten statement stays in its function, which
// may have been renamed.
func (r *Revision) ToRevision(at finding.Source) Moved { return r.toRevision(at, isRenamed) }

// ToRevisionOrHelper also lets a rewritten statement be extracted into a new function, or inlined.
func (r *Revision) ToRevisionOrHelper(at finding.Source) Moved {
	return r.toRevision(at, isExtractedOrInlined)
}

func (r *Revision) toRevision(at finding.Source, mayBecome rewriting) Moved {
	name, ok := within(r.tree, realPath(at.Path))
	if !ok {
		return unmoved(at)
	}
	c := r.codeAround(filepath.Dir(name))
	return follow(name, at, c.tree, c.revision, mayBecome)
}

// ToTree follows a line of the revision, as ToRevisionOrHelper does the other way.
func (r *Revision) ToTree(at finding.Source) Moved {
	name, ok := within(r.Root, realPath(at.Path))
	if !ok {
		return unmoved(at)
	}
	c := r.codeAround(filepath.Dir(name))
	return follow(name, at, c.revision, c.tree, isExtractedOrInlined)
}

// rewriting reports whether a statement of one function may have been rewritten as one of another.
// It is told for each of the two whether only its own side has it.
type rewriting func(isOnlyHere, isOnlyThere bool) bool

func isRenamed(isOnlyHere, isOnlyThere bool) bool { return isOnlyHere && isOnlyThere }

func isExtractedOrInlined(isOnlyHere, isOnlyThere bool) bool { return isOnlyHere || isOnlyThere }

func unmoved(at finding.Source) Moved { return Moved{Places: []finding.Lines{finding.LinesOf(at)}} }

// AnywhereInFile is for a line that cannot be followed.
func AnywhereInFile(at finding.Source) Moved {
	return Moved{Places: []finding.Lines{{File: at.File(), From: 1, To: math.MaxInt32}}}
}

func (v *version) lacks(f function) bool { return v.texts[f] == "" }

// follow takes the name of the line's file.
func follow(name string, at finding.Source, own, other *version, mayBecome rewriting) Moved {
	file, differs := own.files[name]
	if !differs {
		return unmoved(at)
	}
	onLine := slices.DeleteFunc(slices.Clone(file.statements), func(s statement) bool { return at.Line < s.from || s.to < at.Line })
	if len(onLine) == 0 { // as after a //line directive
		return AnywhereInFile(at)
	}
	var moved Moved
	for _, s := range onLine {
		moved.Rewritten = moved.Rewritten || other.counts[s.key()] < own.counts[s.key()]
	}
	standsFor := func(candidate, s statement) bool {
		if s.key() == candidate.key() {
			return true
		}
		areUnpaired := own.counts[s.key()] > other.counts[s.key()] && other.counts[candidate.key()] > own.counts[candidate.key()]
		isRewritten := s.function == candidate.function || mayBecome(other.lacks(s.function), own.lacks(candidate.function))
		return areUnpaired && (s.text == candidate.text || isRewritten)
	}
	for _, candidate := range other.statements {
		for _, s := range onLine {
			if standsFor(candidate, s) {
				moved.add(finding.Lines{File: filepath.Base(candidate.file), From: candidate.from, To: candidate.to})
			}
		}
	}
	return moved
}

// add joins a place to the last one, if the two are adjacent.
func (m *Moved) add(place finding.Lines) {
	if len(m.Places) > 0 {
		last := &m.Places[len(m.Places)-1]
		if last.File == place.File && last.From <= place.From && place.From <= last.To+1 {
			last.To = max(last.To, place.To)
			return
		}
	}
	m.Places = append(m.Places, place)
}
