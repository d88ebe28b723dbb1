package outcome

// Whether the IDs and tokens that a client is told are stored. The canonical form masks them, so a
// token that leads nowhere looks like any other.

import (
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// IDs returns the random IDs of a record by their paths, each without its prefix.
func (f *Form) IDs(r state.Record) map[string][]string {
	ids := map[string][]string{}
	if record := f.canonical(r, nil); record != nil {
		for _, word := range record.replaced {
			if word.mark == anID {
				ids[word.column.path] = append(ids[word.column.path], word.id)
			}
		}
	}
	return ids
}

// StoredIDs returns the random IDs that the compared records of a state have.
func (f *Form) StoredIDs(listing Listing) map[string]bool {
	ids := set{}
	for _, class := range f.Apply(listing).classes {
		for _, word := range class.replaced {
			if word.mark == anID && isStored(class.kind) {
				ids[word.id] = true
			}
		}
	}
	return ids
}

// Mentions reports whether some stored value has an ID as a word. Unlike StoredIDs, it also finds
// one in a place or of a shape that no reference has shown.
func (f *Form) Mentions(listing Listing, id string) bool {
	return slices.ContainsFunc(listing.Records, func(r state.Record) (found bool) {
		if isStored(r.Kind) {
			f.decoder(r).record(r).each(func(_, text string) { found = found || hasWord(text, id) })
		}
		return found
	})
}

func isStored(kind state.Kind) bool {
	return kind != state.Call && kind != state.Read && kind != state.Answer
}

// hasWord reports whether a text has a word other than as a part of a longer number.
func hasWord(text, word string) bool {
	for from := 0; from < len(text); from++ {
		i := strings.Index(text[from:], word)
		if i < 0 {
			break
		}
		from += i
		end := from + len(word)
		if (from == 0 || !isDigit(text[from-1])) && (end == len(text) || !isDigit(text[end])) {
			return true
		}
	}
	return false
}
