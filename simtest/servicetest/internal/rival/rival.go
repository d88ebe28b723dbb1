// Package rival turns a step into the request that another user might send at the same moment. It
// only proposes: a rival counts if the application accepts it in place of the step.
package rival

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// Recipe says how a rival differs from its step. It names fields and has no values for them, since
// IDs differ from run to run. The zero value is an exact copy.
type Recipe struct {
	// Name is a part of a scene's name, and so of kept plans.
	Name string
	// MadeUp has the fields whose values the flow has made up, and Varied those that the rival
	// changes, apart from Kept.
	MadeUp, Varied []string
	// Kept is the made-up field that both users want. The rival is then of use only if the
	// application turns the second of the two away.
	Kept    string
	Sibling *Sibling
	// HasOtherKey says that the rival differs in its idempotency key alone. Any other rival but a
	// copy gets another key too.
	HasOtherKey bool
	// IsGiven says that Service.Rivals makes the request.
	IsGiven bool
	// IsFurther says that a step with too many rivals may go without this one.
	IsFurther bool
}

// Sibling puts another existing record into a field.
type Sibling struct {
	Field, Source, Column string
	// Like has the columns of that record in one run. Any other run takes the most similar record.
	Like map[string]string
}

// IsCopy reports whether the recipe changes nothing.
func (r Recipe) IsCopy() bool {
	return len(r.Varied) == 0 && r.Sibling == nil && !r.HasOtherKey && !r.IsGiven
}

// String has no value, since any may be a secret.
func (r Recipe) String() string {
	switch {
	case r.IsGiven:
		return "the request of Service.Rivals"
	case r.Sibling != nil:
		return "the same request for another record of " + r.Sibling.Source
	case r.HasOtherKey:
		return "the same request with another idempotency key"
	case r.IsCopy():
		return "its copy"
	}
	names := slices.DeleteFunc(slices.Clone(r.Varied), func(id string) bool { return id == r.Kept })
	if len(names) > maxNamed {
		names = append(names[:maxNamed], fmt.Sprint(len(names)-maxNamed, " more"))
	}
	last := len(names) - 1
	return "the same request with another value for " + strings.TrimPrefix(strings.Join(names[:last], ", ")+" and ", " and ") + names[last]
}

// maxNamed keeps the line of a bulk request short.
const maxNamed = 8

// Apply takes the records that exist before the step, which only a Sibling needs.
func (r Recipe) Apply(step Request, records []state.Record) Request {
	fields := step.fields()
	isListed, isVaried := map[string]bool{}, map[string]bool{}
	for _, id := range r.Varied {
		isListed[id] = id != r.Kept
	}
	for _, f := range fields {
		isVaried[f.value] = isVaried[f.value] || isListed[f.id]
	}
	values := map[string]string{}
	for _, f := range fields {
		switch {
		case isVaried[f.value]: // a confirmation changes with what it confirms
			values[f.id] = vary(f.value)
		case r.Sibling != nil && r.Sibling.Field == f.id:
			other := tablesOf(records)[r.Sibling.Source].nearest(r.Sibling.Like, r.Sibling.Column, f.value)
			values[f.id] = cmp.Or(spelledLike(other[r.Sibling.Column], f.value), f.value)
		}
	}
	other := step.with(fields, values)
	other.Header = step.Header.Clone()
	for name, keys := range other.Header {
		if keyHeader.MatchString(name) && len(keys) > 0 && !r.IsCopy() {
			keys[0] = vary(keys[0])
		}
	}
	return other
}

var (
	keyHeader = regexp.MustCompile(`(?i)idempoten|delivery|(request|webhook|event|message|svix|^ce)-id`)
	// varied ends at the character to change: the last of a date, a number or a URL, and otherwise
	// the last of the first word, since a domain or an extension may be checked.
	varied = regexp.MustCompile(`^[+\d][\d:T -]*\d|^\w+://.*[[:alnum:]]|[[:alnum:]]+`)
)

// vary keeps the length and the alphabet of a value, so that it stays valid.
func vary(value string) string {
	at := varied.FindStringIndex(value)
	if at == nil {
		return value + "2"
	}
	text := []byte(value)
	last := &text[at[1]-1]
	if strings.ContainsRune("9fzFZ", rune(*last)) {
		*last--
	} else {
		*last++
	}
	return string(text)
}
