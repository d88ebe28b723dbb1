package revision

// Where a line of one side is on the other.

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// span is some lines of a file. If count is zero, it is the place after the line first.
type span struct{ first, count int }

// hunk replaces lines of the revision with lines of the working tree.
type hunk struct{ before, after span }

var hunkHeader = regexp.MustCompile(`^@@ -(\d+)(?:,(\d+))? \+(\d+)(?:,(\d+))? @@`)

// parseHunks reads a diff without context. The result is by the path of each file, from the root.
func parseHunks(diff string) map[string][]hunk {
	hunks := map[string][]hunk{}
	file, inHeader := "", false
	for line := range strings.Lines(diff) {
		name, isName := strings.CutPrefix(line, "--- a/")
		match := hunkHeader.FindStringSubmatch(line)
		switch {
		case strings.HasPrefix(line, "diff --git "):
			file, inHeader = "", true
		case isName && inHeader:
			file = filepath.FromSlash(strings.TrimRight(name, "\t\n"))
		case match != nil:
			inHeader = false
			hunks[file] = append(hunks[file], hunk{before: spanOf(match[1], match[2]), after: spanOf(match[3], match[4])})
		}
	}
	return hunks
}

func spanOf(first, count string) span {
	s := span{count: 1}
	s.first, _ = strconv.Atoi(first) // both have only digits
	if count != "" {
		s.count, _ = strconv.Atoi(count)
	}
	return s
}

// Moved is where a line of one side is on the other.
type Moved struct {
	// From and To are equal for a line that has only moved.
	From, To int
	// Rewritten says that the change has replaced the line. The range then has all lines that the
	// change has written there.
	Rewritten bool
	// Lost says that the file has no place for the line on the other side.
	Lost bool
}

// ToTree follows a line of the revision. path is that of the file in the export, or its bare name.
func (r *Revision) ToTree(path string, line int) Moved {
	return follow(r.hunks[r.relative(r.Root, path)], line)
}

// ToRevision follows a line of the working tree. An added line is not lost, since the revision
// cannot have it elsewhere, unless its whole file is new, as after a rename.
func (r *Revision) ToRevision(path string, line int) Moved {
	relative := r.relative(r.tree, path)
	if _, err := os.Stat(filepath.Join(r.Root, relative)); err != nil && relative != "" {
		return Moved{Lost: true}
	}
	var reversed []hunk
	for _, h := range r.hunks[relative] {
		reversed = append(reversed, hunk{before: h.after, after: h.before})
	}
	moved := follow(reversed, line)
	moved.Lost = false
	return moved
}

// relative returns the path of a file from the root of its side, or "" for a file outside it. A
// bare name stands for the changed file of that name, if there is only one.
func (r *Revision) relative(root, path string) string {
	if !filepath.IsAbs(path) {
		names := slices.DeleteFunc(slices.Collect(maps.Keys(r.hunks)), func(name string) bool { return filepath.Base(name) != path })
		if len(names) != 1 {
			return ""
		}
		return names[0]
	}
	if real, err := filepath.EvalSymlinks(path); err == nil {
		path = real
	}
	relative, err := filepath.Rel(root, path)
	if err != nil || !filepath.IsLocal(relative) {
		return ""
	}
	return relative
}

func follow(hunks []hunk, line int) Moved {
	shift := 0
	for _, h := range hunks {
		last := h.before.first + max(0, h.before.count-1)
		switch {
		case h.before.count > 0 && h.before.first <= line && line <= last:
			from, to := writtenNear(hunks, h)
			return Moved{From: from, To: to, Rewritten: h.after.count > 0, Lost: h.after.count == 0}
		case last < line:
			shift += h.after.count - h.before.count
		}
	}
	return Moved{From: line + shift, To: line + shift}
}

// writtenNear returns the lines of a hunk and of the hunks close to it. A diff often splits one
// rewritten block at a brace or an empty line that has stayed.
func writtenNear(hunks []hunk, changed hunk) (from, to int) {
	const near = 20
	from, to = changed.after.first, changed.after.first+max(0, changed.after.count-1)
	for _, h := range hunks {
		if h.before.first+h.before.count+near >= changed.before.first && h.before.first <= changed.before.first+changed.before.count+near {
			from = min(from, h.after.first)
			to = max(to, h.after.first+h.after.count-1)
		}
	}
	return from, to
}
