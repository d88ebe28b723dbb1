package revision

// Where a line of one side is on the other.

import (
	"path/filepath"
	"regexp"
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

// ToTree returns the lines of the working tree that correspond to a line of the revision. path is
// that of the file in the export.
func (r *Revision) ToTree(path string, line int) (from, to int) {
	return follow(r.hunksOf(r.Root, path), line)
}

// ToRevision is the inverse of ToTree. path is that of the file in the working tree.
func (r *Revision) ToRevision(path string, line int) (from, to int) {
	var reversed []hunk
	for _, h := range r.hunksOf(r.tree, path) {
		reversed = append(reversed, hunk{before: h.after, after: h.before})
	}
	return follow(reversed, line)
}

func (r *Revision) hunksOf(root, path string) []hunk {
	if real, err := filepath.EvalSymlinks(path); err == nil {
		path = real
	}
	relative, err := filepath.Rel(root, path)
	if err != nil {
		return nil
	}
	return r.hunks[relative]
}

// follow returns the one line to which an unchanged line has moved. A line that was changed or
// removed may now be at any line that the change has written, so follow returns the range of those.
func follow(hunks []hunk, line int) (from, to int) {
	shift := 0
	for _, h := range hunks {
		last := h.before.first + max(0, h.before.count-1)
		switch {
		case h.before.count > 0 && h.before.first <= line && line <= last:
			return writtenNear(hunks, h)
		case last < line:
			shift += h.after.count - h.before.count
		}
	}
	return line + shift, line + shift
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
