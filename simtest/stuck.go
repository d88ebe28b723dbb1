package simtest

// Why a run has reached its limit, for the first line of a failure.

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/diagnose"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
	"github.com/fencepost-sim/fencepost/internal/core/timeline"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// stuckCause has the processes that have kept a run from finishing. Each part may be empty.
type stuckCause struct {
	failing string // the process that fails at each start, with its last words
	clients string // those that have not returned
	answers string // what each of those has heard last
}

func (w *World) stuckCause() (cause stuckCause) {
	j := w.core.Journal()
	clients := w.waitingClients()
	for i, name := range j.Processes {
		restarted := w.core.Process(name).Incarnation() > 1
		if restarted && !slices.Contains(clients, name) && failsForGood(j, i+1, min(maxFailing, w.limit()/2)) {
			cause.failing = name + " keeps failing" + diagnose.LastWords(j, i+1)
			break
		}
	}
	if len(clients) == 0 {
		return cause
	}
	cause.clients = "the client " + strings.Join(clients, ", ") + " had not returned"
	for _, client := range clients {
		if answer := lastAnswer(j, client); answer != "" {
			cause.answers += fmt.Sprintf("; the last call of %s: %s", client, timeline.Printable(answer))
		}
	}
	return cause
}

// String puts a failing process first, since a client that needs it is stuck as a result.
func (c stuckCause) String() string {
	if c.failing != "" && c.clients != "" {
		return c.failing + "; " + c.clients + c.answers
	}
	return c.failing + c.clients + c.answers
}

// details is String for a text that names the clients already.
func (c stuckCause) details() string {
	if c.failing != "" {
		return "; " + c.failing + c.answers
	}
	return c.answers
}

// lastAnswer returns the last call of a process before the shutdown with its answer, or "". A call
// that has only just begun does not count, unless it is the first.
func lastAnswer(j *journal.Journal, name string) string {
	process := slices.Index(j.Processes, name) + 1
	var c conversation
	for i := range j.Events {
		event := &j.Events[i]
		if event.Kind == journal.ProcessClosing {
			return c.summary(event)
		}
		if event.Process == process {
			c.addOwn(event)
		} else if command, ok := event.Data.(*journal.Command); ok && command.Point == simos.PointSend+name {
			c.addPacket(packetText(command))
		}
	}
	return c.summary(&j.Events[len(j.Events)-1])
}

// conversation follows the calls of one process.
type conversation struct {
	call           *journal.Event // the last
	request, reply string
	previous       string // the last call before it that has had an answer
}

func (c *conversation) addOwn(event *journal.Event) {
	switch data := event.Data.(type) {
	case *journal.Command:
		c.begin(event, data)
	case *journal.Reply:
		if c.call != nil && event.Task == c.call.Task {
			c.addReply(event.Kind, data)
		}
	case *journal.Remark:
		if c.call == nil {
			return
		}
		if strings.HasSuffix(data.Text, faultspec.Refused) {
			c.reply = "refused"
		} else if event.Task == c.call.Task && faultspec.Relayed(c.point()) {
			c.reply = data.Text
		}
	}
}

func (c *conversation) point() string { return c.call.Data.(*journal.Command).Point }

func (c *conversation) begin(event *journal.Event, command *journal.Command) {
	request := strings.TrimSpace(command.Collection + " " + command.Name)
	switch op := operation.At(command.Point); {
	case op.Backend == faultspec.Files:
		return
	case strings.HasPrefix(command.Point, simos.PointSend):
		text := packetText(command)
		continues := c.call != nil && c.reply == "" && c.point() == command.Point // as a body does
		if text == faultspec.ControlFrames || continues {
			return
		}
		request = text + ", to " + op.Peer
	case op.Backend == faultspec.HTTP:
		request += ", to " + op.Peer
	}
	if c.reply != "" {
		c.previous = c.request + " → " + c.reply
	}
	c.call = event
	c.request = request
	c.reply = ""
}

func (c *conversation) addReply(kind journal.Kind, reply *journal.Reply) {
	switch backend := faultspec.BackendOf(reply.Point); {
	case reply.Error != "":
		c.reply = reply.Error
	case kind != journal.Applied || backend == faultspec.Network || faultspec.Relayed(reply.Point):
	case backend == faultspec.HTTP:
		c.reply = fmt.Sprint("status ", reply.Documents)
	default:
		c.reply = fmt.Sprint(reply.Documents, " documents")
	}
}

// addPacket keeps the first packet of an answer, which has its status.
func (c *conversation) addPacket(text string) {
	if c.call != nil && c.reply == "" && text != faultspec.ControlFrames {
		c.reply = text
	}
}

func (c *conversation) summary(end *journal.Event) string {
	switch {
	case c.call == nil:
		return ""
	case c.reply != "":
		return c.request + " → " + c.reply
	case c.previous != "" && end.Time-c.call.Time < time.Second:
		return c.previous
	}
	return c.request + " → no answer"
}

// packetText returns what a packet carries, without its destination.
func packetText(packet *journal.Command) string {
	if _, meaning, ok := strings.Cut(packet.Name, faultspec.Decoded); ok {
		return meaning
	}
	_, text, _ := strings.Cut(packet.Name, ": ")
	return strings.TrimPrefix(strings.TrimSuffix(text, " HTTP/1.1"), "HTTP/1.1 ")
}
