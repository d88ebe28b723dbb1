package simtest

import (
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/explore"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/reports"
	"github.com/fencepost-sim/fencepost/sim/journal"
)

// writeTimeline writes the timeline of a run: each command with its writes and its result, and the
// protocol steps of engines.
func writeTimeline(out io.Writer, j *journal.Journal, evidence []int) error {
	return j.Tell(out, sentences(j, evidence))
}

// writeFailureTimeline is writeTimeline with the source line of each Redis command and SQL
// statement.
func writeFailureTimeline(out io.Writer, failure *explore.Failure) error {
	j := failure.Outcome.Journal
	if !slices.ContainsFunc(commandSites(j), func(s site) bool { return ofStore(s.point) }) {
		return writeTimeline(out, j, evidence(j, failure.Violation))
	}
	callers := explore.CallersOf(failure.Subject, failure.Outcome)
	sentence, index := sentences(j, evidence(j, failure.Violation)), -1
	pendingCallers := map[int][]explore.Line{} // by task
	return j.Tell(out, func(event *journal.Event) string {
		index++
		if command, is := event.Data.(*journal.Command); is && ofStore(command.Point) {
			pendingCallers[event.Task] = callers.Lines(index)
		}
		text := sentence(event)
		if lines := pendingCallers[event.Task]; text != "" && len(lines) > 0 {
			delete(pendingCallers, event.Task)
			text += fmt.Sprintf("  (%s:%d)", path.Base(lines[0].File), lines[0].Line)
		}
		return text
	})
}

// sentences returns a function that gives the timeline text of each event. It must be called once
// for every event, in order. Evidence is never folded.
func sentences(j *journal.Journal, evidence []int) func(*journal.Event) string {
	own, protocol := newTimeline(j), func(*journal.Event) string { return "" }
	engine := hasEngine(j)
	if engine {
		protocol = reports.Sentence(j)
	}
	texts := make([]string, len(j.Events))
	byProcess := make([][]int, len(j.Processes)+1) // the indexes of events that have a text
	for i := range j.Events {
		event := &j.Events[i]
		texts[i] = protocol(event)
		if engine && !isUserEvent(event) {
			continue
		}
		texts[i] = own.sentence(event)
		switch {
		case texts[i] == "" || event.Process == 0:
		case slices.Contains(evidence, i):
			fold(j, texts, byProcess[event.Process])
			byProcess[event.Process] = nil
		default:
			byProcess[event.Process] = append(byProcess[event.Process], i)
		}
	}
	for _, events := range byProcess {
		fold(j, texts, events)
	}
	next := -1
	return func(*journal.Event) string {
		next++
		return texts[next]
	}
}

// isUserEvent reports whether an event comes from the user's code rather than from an engine.
func isUserEvent(event *journal.Event) bool {
	point := ""
	switch data := event.Data.(type) {
	case *journal.Command:
		point = data.Point
	case *journal.Reply:
		point = data.Point
	case *journal.Write:
		point = data.Point
	}
	return backendOf(point) != ofEngine || event.Kind == journal.ProcessDied || event.Kind == journal.Remarked
}

type timeline struct {
	journal *journal.Journal
	command map[int]string // by task
	number  map[int]int64  // by task: the document count, or the HTTP status
	// by the step of a request: the reply came at once, with no fault in between
	prompt map[int]bool
	// by task: a Redis or PostgreSQL command, whose result follows as a remark
	relayed map[int]*relayed
	// by task: its last command has a line of its own, since the reply was late or lost
	pending map[int]bool
}

type relayed struct {
	prompt bool
	result string
}

func newTimeline(j *journal.Journal) *timeline {
	s := &timeline{journal: j, command: map[int]string{}, number: map[int]int64{}, prompt: map[int]bool{}}
	s.relayed, s.pending = map[int]*relayed{}, map[int]bool{}
	issued := map[int]*journal.Event{} // by task
	for i := range j.Events {
		switch event := &j.Events[i]; event.Kind {
		case journal.Issued:
			issued[event.Task] = event
		case journal.FaultStruck:
			delete(issued, event.Task)
		case journal.Answered:
			if request := issued[event.Task]; request != nil {
				s.prompt[request.Step] = event.Time-request.Time < time.Millisecond
			}
		}
	}
	return s
}

func (s *timeline) sentence(event *journal.Event) string {
	switch data := event.Data.(type) {
	case *journal.Command:
		s.command[event.Task] = strings.TrimSpace(data.Collection + " " + data.Name)
		if ofStore(data.Point) {
			s.command[event.Task] = abbreviate(data.Name)
			s.relayed[event.Task] = &relayed{prompt: s.prompt[event.Step]}
		}
		s.pending[event.Task] = !s.prompt[event.Step]
		if s.prompt[event.Step] {
			return ""
		}
		return "sends: " + s.command[event.Task]
	case *journal.Reply:
		if event.Kind == journal.Applied {
			s.number[event.Task] = data.Documents
			if backendOf(data.Point) == ofHTTP && s.pending[event.Task] {
				return s.served(event.Task, s.result(event.Task, data))
			}
			return ""
		}
		return s.command[event.Task] + " → " + s.result(event.Task, data)
	case *journal.Write:
		return describeWrite(event.Kind, data)
	case *journal.Remark:
		command := s.relayed[event.Task]
		if command == nil {
			return data.Text
		}
		if command.result = data.Text; command.prompt {
			return ""
		}
		return s.served(event.Task, data.Text)
	case *journal.Fault:
		return "✗ FAULT: " + describeFault(data.Fault)
	case *journal.Member:
		if event.Kind == journal.PrimaryElected {
			return fmt.Sprintf("member %d is elected primary", data.Number)
		}
		return fmt.Sprintf("member %d rejoins as a secondary, and rolls back %d writes", data.Number, data.Undone)
	}
	return s.describeLifecycle(event)
}

// served shows that a command took effect, although its caller has no reply yet.
func (s *timeline) served(task int, result string) string {
	return "● the server runs " + shorten(s.command[task], 40) + " → " + result
}

func describeWrite(kind journal.Kind, write *journal.Write) string {
	switch kind {
	case journal.Deleted:
		return fmt.Sprintf("● %s %s is deleted", write.Collection, write.Key)
	case journal.Expired:
		return fmt.Sprintf("● %s %s expires", write.Collection, write.Key)
	}
	return fmt.Sprintf("● %s %s is now %s", write.Collection, write.Key, brief(write.Document))
}

func (s *timeline) describeLifecycle(event *journal.Event) string {
	switch data := event.Data.(type) {
	case *journal.Life:
		if data.Number > 1 {
			return fmt.Sprintf("restarts (incarnation %d)", data.Number)
		}
		return "starts"
	case *journal.End:
		switch {
		case event.Kind == journal.RunEnded:
			return "the run ends: " + data.Reason
		case data.Reason == "done":
			return "its main function has returned"
		}
		return "✗ DIES (" + data.Reason + ")"
	case *journal.Problem:
		if event.Kind == journal.ErrorReported {
			return "✗ its main function returns: " + data.Error
		}
	}
	switch event.Kind {
	case journal.ProcessThawed:
		return "thaws"
	case journal.ProcessClosing:
		return "gets SIGTERM"
	}
	return ""
}

// result formats the reply that a process received.
func (s *timeline) result(task int, reply *journal.Reply) string {
	switch number := s.number[task]; {
	case reply.Error != "":
		return shorten(reply.Error, 80)
	case s.relayed[task] != nil:
		return s.relayed[task].result
	case backendOf(reply.Point) == ofNetwork:
		return "sent"
	case backendOf(reply.Point) == ofHTTP:
		return fmt.Sprintf("status %d", number)
	case number == 1:
		return "1 document"
	default:
		return fmt.Sprintf("%d documents", number)
	}
}

func describeFault(fault faults.Fault) string {
	entry, _ := faults.Lookup(fault.Kind)
	text := string(fault.Kind)
	if fault.Point != "" {
		text += fmt.Sprintf(", %s %s", fault.Position, fault.Point)
	}
	text += ": " + entry.What
	if fault.Span != 0 {
		text += "; " + entry.Span + " " + fault.Span.String()
	}
	return text
}

// brief formats a document without its _id, truncated to fit a line.
func brief(document bson.D) string {
	var fields []string
	for _, field := range document {
		if field.Key != "_id" {
			fields = append(fields, field.Key+": "+briefValue(field.Value))
		}
	}
	return shorten("{"+strings.Join(fields, ", ")+"}", 200)
}

func shorten(text string, limit int) string {
	if runes := []rune(text); len(runes) > limit {
		return string(runes[:limit]) + "…"
	}
	return text
}

// abbreviate shortens a long statement, and keeps its first parameters.
func abbreviate(command string) string {
	if statement, parameters, has := strings.Cut(command, " -- "); has {
		return shorten(statement, 160) + " -- " + shorten(parameters, 100)
	}
	return shorten(command, 200)
}

func briefValue(value any) string {
	switch v := value.(type) {
	case string:
		return fmt.Sprintf("%q", v)
	case bson.DateTime:
		if at := v.Time().UTC(); at.Before(startTime) || at.Sub(startTime) >= 24*time.Hour {
			return at.Format("2006-01-02 15:04:05")
		}
		return v.Time().UTC().Format("15:04:05.000")
	case bson.Binary:
		return fmt.Sprintf("%d bytes", len(v.Data))
	case bson.D:
		return brief(v)
	}
	return fmt.Sprint(value)
}
