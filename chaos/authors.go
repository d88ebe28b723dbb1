package chaos

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// authors knows whose command changed which document.
type authors struct {
	// by collection and the database's time; what changes nothing is answered with that of another
	exact map[string][]*call
	// others, by collection, may have written before the time in their answer, if one came: what
	// was sent twice can be answered with that of another. They are in the order of these times.
	others map[string][]*call
}

// authors is for when the round is over.
func (o *round) authors() authors {
	a := authors{map[string][]*call{}, map[string][]*call{}}
	for _, c := range o.calls {
		if c.operation.IsZero() || c.again || c.documents > 1 {
			a.others[c.collection] = append(a.others[c.collection], c)
		}
		if !c.operation.IsZero() && !c.again && c.documents > 0 {
			key := fmt.Sprint(c.collection, c.operation)
			a.exact[key] = append(a.exact[key], c)
		}
	}
	for _, others := range a.others {
		slices.SortStableFunc(others, func(a, b *call) int { return a.latest().Compare(b.latest()) })
	}
	return a
}

// latest is until when the command can have written.
func (c *call) latest() bson.Timestamp {
	if c.operation.IsZero() {
		return bson.Timestamp{T: math.MaxUint32}
	}
	return c.operation
}

// of returns the command that made a change, or nil: the database itself, or somebody who does not
// come through a gate.
func (a authors) of(c *change) *call {
	exact, others := a.exact[fmt.Sprint(c.write.Collection, c.time)], a.others[c.write.Collection]
	first, _ := slices.BinarySearchFunc(others, c.time, func(other *call, at bson.Timestamp) int { return other.latest().Compare(at) })
	// who takes a lease names it, and so does who gives it back
	given := slices.Concat(c.fields, c.given)
	for _, words := range [][]string{slices.Concat(given, c.held), given} {
		for _, candidate := range exact {
			if candidate.names(words) {
				return candidate
			}
		}
		if best := likeliest(others[first:], c, words); best != nil {
			if best.point == string(protocol.Reap) {
				best.modified = c.write.Key // it reaps one attempt, and others may have been interrupted too
			}
			return best
		}
	}
	if len(exact) == 1 {
		return exact[0] // a server can tell of a change in other words than the command
	}
	return nil
}

// likeliest picks among commands whose replies do not say when they wrote. After a failover, many
// of them name the same document and fields.
func likeliest(candidates []*call, c *change, words []string) (best *call) {
	most := -1
	for _, candidate := range candidates {
		if candidate.asked > c.seen.place || !candidate.mentions(c) || !candidate.names(words) {
			continue
		}
		if score := candidate.evidence(c); score > most {
			best, most = candidate, score
		}
	}
	return best
}

// evidence scores a command as the author of a change. Each clue outweighs all those after it.
func (c *call) evidence(change *change) (score int) {
	d := change.write.Document
	var outcome []string
	if slices.Contains(change.fields, "status") {
		failure, _ := document.Get(d, "error").(bson.D)
		outcome = []string{document.Text(d, "status"), document.Text(failure, "code")}
	}
	tokens := []string{document.Text(d, "lockToken")}
	for _, field := range change.fields {
		if lease, renewed := strings.CutSuffix(field, "LockedUntil"); renewed {
			tokens = append(tokens, document.Text(d, lease+"LockToken"))
		}
	}
	for _, clue := range []bool{
		c.answered == 0 || c.documents > 0, // It is not known to have matched nothing.
		c.names(outcome),
		c.names(tokens),
		c.documents > 0,
	} {
		if score *= 2; clue {
			score++
		}
	}
	return score
}

// names tells whether all of the words are in the command.
func (c *call) names(words []string) bool {
	return !slices.ContainsFunc(words, func(word string) bool { return !bytes.Contains(c.request, []byte(word)) })
}

// mentions tells whether the command names the document, or what it belongs to, or its lease.
func (c *call) mentions(change *change) bool {
	if c.modified != "" {
		return c.modified == change.write.Key
	}
	d := change.write.Document
	if failure, _ := document.Get(d, "error").(bson.D); c.point == string(protocol.Reap) && failure != nil {
		// The server picks what is reaped. The error is all that the command says of it.
		return slices.Contains(change.fields, "status") && c.names([]string{document.Text(failure, "message")})
	}
	ids := []string{change.write.Key, document.Text(d, "lockToken"), document.Text(d, "deliveryId"), document.Text(d, "eventId")}
	for _, id := range append(ids, change.held...) {
		if id != "" && bytes.Contains(c.request, []byte(id)) {
			return true
		}
	}
	return false
}
