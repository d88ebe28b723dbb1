package rival

// Finding the values of a request among the stored records.

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/state"
)

type (
	row   = map[string]string
	table []row
	// tables is keyed by source.
	tables map[string]table
)

// distinctive is the length from which a value is not a part of another by chance.
const distinctive = 8

func tablesOf(records []state.Record) tables {
	all := tables{}
	for _, r := range records {
		if r.Kind == state.Answer || r.Kind == state.Definition || r.Kind == state.File {
			continue
		}
		fields := outcome.FieldsOf(r)
		if key := fields[state.KeyField]; r.Kind == state.Element { // the ada of user:ada
			fields[state.KeyField] = key[strings.LastIndex(key, ":")+1:]
		}
		all[r.Source] = append(all[r.Source], fields)
	}
	return all
}

func (t tables) some(matches func(text string) bool) bool {
	for _, rows := range t {
		for _, r := range rows {
			for _, text := range r {
				if matches(text) {
					return true
				}
			}
		}
	}
	return false
}

// values has each stored value in lower case.
func (t tables) values() map[string]bool {
	all := map[string]bool{}
	for _, rows := range t {
		for _, r := range rows {
			for _, text := range r {
				all[strings.ToLower(text)] = true
				all[asUUID(text)] = true
			}
		}
	}
	return all
}

func (t tables) mention(value string) bool {
	return len(value) >= distinctive && t.some(func(text string) bool { return strings.Contains(text, value) })
}

// siblingOf reports whether a field has a stored value. If that identifies one of several records,
// it also returns the record that is most like that one.
func (t tables) siblingOf(f field) (best *Sibling, exists bool) {
	bestFit := -1
	for _, source := range slices.Sorted(maps.Keys(t)) {
		rows := t[source]
		for _, own := range rows {
			for _, column := range columnsWith(own, f.value) {
				fit := f.fit(source, column)
				if fit == 0 && isNumber(f.value) { // it may be an amount
					continue
				}
				exists = true
				if fit > bestFit && len(rows) > 1 && rows.isKey(column) {
					bestFit = fit
					best = &Sibling{Field: f.id, Source: source, Column: column, Like: rows.nearest(own, column, f.value)}
				}
			}
		}
	}
	return best, exists
}

// spelledLike returns a stored text as a request with a value would have it. A store may keep a
// UUID as its 16 bytes.
func spelledLike(stored, value string) string {
	if len(stored) == 32 && uuid.MatchString(value) {
		return asUUID(stored)
	}
	return stored
}

func asUUID(text string) string {
	if len(text) != 32 {
		return text
	}
	return bytesOfUUID.ReplaceAllString(text, "$1-$2-$3-$4-$5")
}

var (
	uuid        = regexp.MustCompile(`^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`)
	bytesOfUUID = regexp.MustCompile(`^([0-9a-f]{8})([0-9a-f]{4})([0-9a-f]{4})([0-9a-f]{4})([0-9a-f]{12})$`)
)

func columnsWith(r row, value string) (columns []string) {
	for column, text := range r {
		if spelledLike(text, value) == value {
			columns = append(columns, column)
		}
	}
	slices.Sort(columns)
	return columns
}

var suffix = regexp.MustCompile(`([_-]?ids?|ies|y|s)$`)

func stemOf(name string) string { return suffix.ReplaceAllString(strings.ToLower(name), "") }

// fit is 2 for users.id and a field such as user_id or /users/7, and 1 for members.user_id.
func (f field) fit(source, column string) int {
	stem := stemOf(f.label)
	switch {
	case stemOf(column) == "" && strings.Contains(strings.ToLower(source), stem):
		return 2
	case identifier.MatchString(column) && (stemOf(column) == stem || strings.Contains(source, stem)):
		return 1
	}
	return 0
}

func (t table) isKey(column string) bool {
	seen := map[string]bool{"": true}
	for _, r := range t {
		if seen[r[column]] {
			return false
		}
		seen[r[column]] = true
	}
	return true
}

// nearest returns the row that shares most values with like, except for the step's own, or nil. Of
// equally near rows it takes the last, since the first is often a built-in one.
func (t table) nearest(like row, column, own string) (best row) {
	most := 0
	for _, r := range t {
		shared := 0
		for name, text := range r {
			if like[name] == text {
				shared++
			}
		}
		if shared >= most && spelledLike(r[column], own) != own {
			most = shared
			best = r
		}
	}
	return best
}
