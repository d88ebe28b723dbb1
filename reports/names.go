package reports

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
	"github.com/fencepost-sim/fencepost/internal/tables/page"
)

// names assigns short names to a run's IDs in order of appearance: E1 for an event, T1 for an
// attempt's fencing token, O1 and D1 for the tokens of a topic's ordering and discovery leases, and
// W1 for a worker.
type names struct {
	short  map[string]string
	ids    []string // in order
	counts map[string]int
	events map[string]string // event ID by delivery ID, attempt ID or claim key
	about  map[int]string    // by task, the event of its current Store call
}

// tokens are the fields that hold a fencing token or its owner, and the letter of their names.
var tokens = []struct{ field, letter string }{
	{"lockToken", "T"}, {"orderedLockToken", "O"}, {"discoveryLockToken", "D"},
	{"lockOwner", "W"}, {"orderedLockOwner", "W"}, {"discoveryLockOwner", "W"},
}

func namesOf(j *journal.Journal) *names {
	n := &names{short: map[string]string{}, counts: map[string]int{}, events: map[string]string{}, about: map[int]string{}}
	for i := range j.Events {
		switch data := j.Events[i].Data.(type) {
		case *journal.Write:
			if data.Document != nil {
				n.observe(data)
			}
		case *journal.Attempt: // a guard has claimed its event
			if data.Claim != nil && data.Claim.Key != "" {
				n.events[idIn(data.Claim.Key)] = data.Event
				n.name(idIn(data.Claim.Key), n.number(data.Event, "E"))
			}
		}
	}
	return n
}

func (n *names) observe(write *journal.Write) {
	if page.KindOf(write.Collection) == "coordination" { // so the first attempt's token is T1
		n.number(document.Text(write.Document, "lockToken"), "C")
	}
	for _, token := range tokens {
		n.number(document.Text(write.Document, token.field), token.letter)
	}
	group, event := document.Text(write.Document, "consumerGroup"), document.Text(write.Document, "eventId")
	switch kind := page.KindOf(write.Collection); {
	case kind == "events":
		n.number(write.Key, "E")
	case kind == "deliveries":
		n.events[write.Key] = event
		n.nameDocument(write.Key, "delivery of "+n.number(event, "E")+n.groupSuffix(group))
	case kind == "history":
		n.events[write.Key] = event
		attempt := document.Integer(document.Get(write.Document, "attempt"))
		n.nameDocument(write.Key, fmt.Sprintf("%s attempt %d%s", n.number(event, "E"), attempt, n.groupSuffix(group)))
	case kind == "subscriptions" && group != "":
		n.name(write.Key, group+" ← "+document.Text(write.Document, "topic"))
	}
}

// groupSuffix disambiguates every group but the first.
func (n *names) groupSuffix(group string) string {
	if n.short["group "+group] == "" {
		n.counts["group"]++
		n.short["group "+group] = fmt.Sprint(n.counts["group"])
	}
	if n.short["group "+group] == "1" {
		return ""
	}
	return " (" + group + ")"
}

func (n *names) number(id, letter string) string {
	if id != "" && n.short[id] == "" {
		n.counts[letter]++
		n.name(id, fmt.Sprint(letter, n.counts[letter]))
	}
	return n.short[id]
}

// nameDocument tells apart the documents that a bug or a rollback has created twice.
func (n *names) nameDocument(id, short string) {
	if n.short[id] != "" {
		return
	}
	n.counts[short]++
	if count := n.counts[short]; count > 1 {
		short += fmt.Sprintf(" #%d", count)
	}
	n.name(id, short)
}

func (n *names) name(id, short string) {
	if n.short[id] == "" {
		n.short[id] = short
		n.ids = append(n.ids, id)
	}
}

// event returns the short name of the event that the document with this key belongs to.
func (n *names) event(key string) string {
	key = idIn(key)
	if id := n.events[key]; id != "" {
		return n.short[id]
	}
	if short := n.short[key]; strings.HasPrefix(short, "E") && !strings.Contains(short, " ") {
		return short
	}
	return ""
}

// idIn returns the ID after the last space or colon, as in "event ID" or a claim key.
func idIn(text string) string { return text[strings.LastIndexAny(text, " :")+1:] }

// uuid matches the engine's IDs and the guards' keys.
var uuid = regexp.MustCompile(`\bidem:\S+:[0-9a-f]{64}\b|` +
	`(?:\b(?:event|delivery) )?\b[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}\b`)

// Abbreviate replaces the IDs in a text with their short names.
func (n *names) Abbreviate(text string) string {
	if !uuid.MatchString(text) {
		return text
	}
	text = uuid.ReplaceAllStringFunc(text, func(found string) string {
		id := idIn(found)
		short := n.short[id]
		switch {
		case short == "" && id == found:
			return "…" + id[len(id)-4:]
		case short == "":
			return found[:len(found)-len(id)] + "…" + id[len(id)-4:]
		case strings.HasPrefix(short, "delivery of ") && id != found:
			return "the " + short
		}
		return short
	})
	return strings.ReplaceAll(text, " of the delivery of ", " of ")
}

// About returns the published event that a journal event concerns. A command inherits that of
// its task's current Store call.
func (n *names) About(event *journal.Event) string {
	switch data := event.Data.(type) {
	case *journal.Question:
		n.about[event.Task] = n.event(data.Delivery)
		if n.about[event.Task] == "" {
			n.about[event.Task] = n.event(data.Key)
		}
	case *journal.Answer:
		defer delete(n.about, event.Task)
	case *journal.Write:
		return n.event(data.Key)
	case *journal.Attempt:
		return n.short[data.Event]
	case *journal.Effect:
		return n.event(data.Delivery)
	case *journal.Publication:
		return n.short[data.Event]
	}
	return n.about[event.Task]
}

// IDs maps the short names to their IDs.
func (n *names) IDs() map[string]string {
	all := map[string]string{}
	for _, id := range n.ids {
		all[n.short[id]] = id
	}
	return all
}
