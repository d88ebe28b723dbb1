package outline

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/window"
)

// Race is between the step with the index Rival, and the one before it.
type Race struct {
	Rival int
	// WithHandling and WithBackground have the objects over which the rival meets those calls.
	WithHandling, WithBackground Touched
	// NeedsAnswer says that the rival uses the other's answer, so no client could send both at
	// once.
	NeedsAnswer bool
}

// Races lists the neighbours that conflict. The steps of a flow may depend on each other.
func (o Outline) Races(ofFlow bool) (all []Race) {
	for rival := 1; rival < len(o.Steps); rival++ {
		first, second := o.Steps[rival-1], o.Steps[rival]
		r := Race{Rival: rival, NeedsAnswer: ofFlow && o.needsAnswer(rival)}
		r.WithBackground = TouchedBy(first.Background).Conflicts(TouchedBy(second.Handling))
		if !r.NeedsAnswer {
			r.WithHandling = TouchedBy(first.Handling).Conflicts(TouchedBy(second.Handling, second.Background))
			delete(r.WithHandling, window.Files) // no hold comes before its first read
		}
		if len(r.WithHandling)+len(r.WithBackground) > 0 && !o.SleepsAfter(rival) {
			all = append(all, r)
		}
	}
	return all
}

var token = regexp.MustCompile(`[\pL\d]+`)

// needsAnswer reports whether a step may use something that only the answer to the one before has
// told the client.
func (o Outline) needsAnswer(index int) bool {
	known := map[string]bool{}
	tokensOf := func(header map[string][]string, texts ...string) []string {
		return token.FindAllString(fmt.Sprint(header, texts), -1)
	}
	learn := func(tokens []string) {
		for _, word := range tokens {
			known[word] = true
		}
	}
	for i, s := range o.Steps[:index] {
		learn(tokensOf(s.Request.Header, s.Request.URL, s.Request.Body))
		if i < index-1 {
			learn(tokensOf(s.Reply.Header, s.Reply.Body))
		}
	}
	last, asked := o.Steps[index-1].Reply, o.Steps[index].Request
	told := tokensOf(nil, slices.Concat([]string{last.Body}, last.Header["Location"], last.Header["Set-Cookie"])...)
	return slices.ContainsFunc(tokensOf(asked.Header, asked.Target, asked.Body), func(word string) bool {
		isNumber := strings.Trim(word, "0123456789") == "" // a small ID may be anywhere by chance
		return slices.Contains(told, word) && (!known[word] || isNumber)
	})
}
