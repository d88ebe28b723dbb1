package stores

// A request does not say what it will change. So it is known by its signature, and gets its name
// from the first change that it makes. From then on a fault can also come before it.

import (
	"fmt"
	"hash/maphash"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/fencepost-sim/fencepost/internal/chaos/history"
	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// Names has the name of each request that has ever changed a record. The zero value is ready, and
// safe for concurrent use.
type Names struct{ bySignature sync.Map }

// Of returns "" for a request that has never changed anything.
func (n *Names) Of(signature string) string {
	stored, _ := n.bySignature.Load(signature)
	name, _ := stored.(string)
	return name
}

// Learn returns the name of a request that has made some changes.
func (n *Names) Learn(signature string, changes []history.Change) string {
	name, _ := n.bySignature.LoadOrStore(signature, Describe(changes))
	return name.(string)
}

// Describe words some changes, as in "update public.orders (status=paid), insert public.ledger".
func Describe(changes []history.Change) string {
	const shownChanges, shownFields = 3, 3
	var parts []string
	for _, c := range changes {
		source := strings.TrimPrefix(c.Source, redisPrefix)
		var part string
		switch {
		case c.Creates:
			part = "insert " + source
		case c.Deletes:
			part = "delete " + source
		case len(c.Transitions) > 0:
			part = "update " + source + " (" + shorten(c.Transitions, shownFields) + ")"
		default:
			var fields []string
			for _, field := range c.Fields {
				fields = append(fields, state.General(field))
			}
			part = "update " + source + " (" + shorten(slices.Compact(fields), shownFields) + ")"
		}
		if !slices.Contains(parts, part) {
			parts = append(parts, part)
		}
	}
	return shorten(parts, shownChanges)
}

func shorten(all []string, shown int) string {
	if len(all) > shown {
		all = append(slices.Clip(all[:shown]), "...")
	}
	return strings.Join(all, ", ")
}

// plainWord matches an argument that may choose what a request does, such as a status. A number or
// an ID does not.
var plainWord = regexp.MustCompile(`^[a-z_]{2,20}$`)

// digest stands for a text that may hold a secret, since a signature is printed if its request
// fails.
func digest(text string) string {
	return fmt.Sprintf("~%08x", uint32(maphash.String(digestSeed, text)))
}

var digestSeed = maphash.MakeSeed()

// signatureOf joins the general form of a request with a digest of the plain words among its
// arguments.
func signatureOf(request string, arguments []string) string {
	words := slices.DeleteFunc(slices.Clone(arguments), func(word string) bool { return !plainWord.MatchString(word) })
	if len(words) == 0 {
		return request
	}
	slices.Sort(words)
	return request + " " + digest(strings.Join(slices.Compact(words), " "))
}

// together is the signature of a transaction so far, with a further request. A loop's repeats count
// once.
func together(earlier []string, signature string) []string {
	if signature == "" || slices.Contains(earlier, signature) {
		return earlier
	}
	return append(earlier, signature)
}
