package enginejournal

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

// attribution matches document changes to the commands that made them.
type attribution struct {
	// exact is keyed by collection and operationTime. Several commands can share a key, because a
	// no-op write returns the time of the previous write.
	exact map[string][]*Call
	// inexact holds, by collection, commands for which operationTime is only an upper bound:
	// unanswered, retried or multi-document writes. They are sorted by that bound.
	inexact map[string][]*Call
}

// attribution indexes the calls of a finished round.
func (o *Round) attribution() attribution {
	a := attribution{map[string][]*Call{}, map[string][]*Call{}}
	for _, c := range o.calls {
		if c.operationTime.IsZero() || c.resent || c.documents > 1 {
			a.inexact[c.collection] = append(a.inexact[c.collection], c)
		}
		if !c.operationTime.IsZero() && !c.resent && c.documents > 0 {
			key := fmt.Sprint(c.collection, c.operationTime)
			a.exact[key] = append(a.exact[key], c)
		}
	}
	for _, others := range a.inexact {
		slices.SortStableFunc(others, func(a, b *Call) int { return a.latestWriteTime().Compare(b.latestWriteTime()) })
	}
	return a
}

// latestWriteTime is an upper bound on when the command wrote.
func (c *Call) latestWriteTime() bson.Timestamp {
	if c.operationTime.IsZero() {
		return bson.Timestamp{T: math.MaxUint32}
	}
	return c.operationTime
}

// authorOf returns the command that made a change, or nil if the database itself or a client
// outside the proxies made it.
func (a attribution) authorOf(c *change) *Call {
	exact, others := a.exact[fmt.Sprint(c.write.Collection, c.time)], a.inexact[c.write.Collection]
	first, _ := slices.BinarySearchFunc(others, c.time,
		func(other *Call, at bson.Timestamp) int { return other.latestWriteTime().Compare(at) })
	// Both acquiring and releasing a lease name its token.
	given := slices.Concat(c.fields, c.newTokens)
	for _, words := range [][]string{slices.Concat(given, c.oldTokens), given} {
		for _, candidate := range exact {
			if candidate.containsAll(words) {
				return candidate
			}
		}
		if best := likeliest(others[first:], c, words); best != nil {
			if best.point == string(protocol.Reap) {
				best.modified = c.write.Key // a reap changes one attempt; other reaps may have been interrupted too
			}
			return best
		}
	}
	if len(exact) == 1 {
		return exact[0] // the server may describe a change with other field names than the command
	}
	return nil
}

// likeliest picks among commands whose replies do not say when they wrote. After a failover, many
// of them name the same document and fields.
func likeliest(candidates []*Call, c *change, words []string) (best *Call) {
	bestScore := -1
	for _, candidate := range candidates {
		if candidate.sentIndex > c.seen.index || !candidate.mentions(c) || !candidate.containsAll(words) {
			continue
		}
		if score := candidate.evidence(c); score > bestScore {
			best, bestScore = candidate, score
		}
	}
	return best
}

// evidence scores a command as the author of a change. Each clue outweighs all those after it.
func (c *Call) evidence(change *change) (score int) {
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
		c.appliedEnd == 0 || c.documents > 0, // It is not known to have matched nothing.
		c.containsAll(outcome),
		c.containsAll(tokens),
		c.documents > 0,
	} {
		if score *= 2; clue {
			score++
		}
	}
	return score
}

// containsAll reports whether the raw command contains every word.
func (c *Call) containsAll(words []string) bool {
	return !slices.ContainsFunc(words, func(word string) bool { return !bytes.Contains(c.request, []byte(word)) })
}

// mentions reports whether the command names the document, its parent or its lease token.
func (c *Call) mentions(change *change) bool {
	if c.modified != "" {
		return c.modified == change.write.Key
	}
	d := change.write.Document
	if failure, _ := document.Get(d, "error").(bson.D); c.point == string(protocol.Reap) && failure != nil {
		// The server picks the attempt to reap, so only the error message links it to the command.
		return slices.Contains(change.fields, "status") && c.containsAll([]string{document.Text(failure, "message")})
	}
	ids := []string{change.write.Key, document.Text(d, "lockToken"), document.Text(d, "deliveryId"), document.Text(d, "eventId")}
	for _, id := range append(ids, change.oldTokens...) {
		if id != "" && bytes.Contains(c.request, []byte(id)) {
			return true
		}
	}
	return false
}
