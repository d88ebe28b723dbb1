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

// tell writes what happened in a run: what the processes asked for, what that changed, and what
// they were told; of engines, the steps of their protocol.
func tell(out io.Writer, j *journal.Journal, evidence []int) error {
	return j.Tell(out, sentences(j, evidence))
}

// tellFailure is tell with the source line of each Redis command and SQL statement.
func tellFailure(out io.Writer, failure *explore.Failure) error {
	j := failure.Outcome.Journal
	if !slices.ContainsFunc(commandSites(j), func(s site) bool { return ofStore(s.point) }) {
		return tell(out, j, evidence(j, failure.Violation))
	}
	callers := explore.CallersOf(failure.Subject, failure.Outcome)
	sentence, index := sentences(j, evidence(j, failure.Violation)), -1
	untold := map[int][]explore.Line{} // by task
	return j.Tell(out, func(event *journal.Event) string {
		index++
		if command, is := event.Data.(*journal.Command); is && ofStore(command.Point) {
			untold[event.Task] = callers.Lines(index)
		}
		text := sentence(event)
		if lines := untold[event.Task]; text != "" && len(lines) > 0 {
			delete(untold, event.Task)
			text += fmt.Sprintf("  (%s:%d)", path.Base(lines[0].File), lines[0].Line)
		}
		return text
	})
}

// sentences returns what tell says about events, which it is told of in order. The evidence is
// never left out.
func sentences(j *journal.Journal, evidence []int) func(*journal.Event) string {
	own, protocol := newStory(j), func(*journal.Event) string { return "" }
	engine := hasEngine(j)
	if engine {
		protocol = reports.Sentence(j)
	}
	told := make([]string, len(j.Events))
	byProcess := make([][]int, len(j.Processes)+1) // the events that told has text for
	for i := range j.Events {
		event := &j.Events[i]
		told[i] = protocol(event)
		if engine && !ofUsers(event) {
			continue
		}
		told[i] = own.sentence(event)
		switch {
		case told[i] == "" || event.Process == 0:
		case slices.Contains(evidence, i):
			fold(j, told, byProcess[event.Process])
			byProcess[event.Process] = nil
		default:
			byProcess[event.Process] = append(byProcess[event.Process], i)
		}
	}
	for _, events := range byProcess {
		fold(j, told, events)
	}
	next := -1
	return func(*journal.Event) string {
		next++
		return told[next]
	}
}

// ofUsers tells whether an event is about what users' code does, and not about an engine.
func ofUsers(event *journal.Event) bool {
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

type story struct {
	journal *journal.Journal
	asked   map[int]string // by task
	number  map[int]int64  // of documents, or the status of an answer; by task
	// by step of the question: the answer came at the same moment, and nothing went wrong between
	prompt map[int]bool
	// by task: a command of Redis or PostgreSQL, whose result follows as a remark
	relayed map[int]*relayed
	// by task: its last command has a line of its own, since the reply was late or lost
	pending map[int]bool
}

type relayed struct {
	prompt bool
	result string
}

func newStory(j *journal.Journal) *story {
	s := &story{journal: j, asked: map[int]string{}, number: map[int]int64{}, prompt: map[int]bool{}}
	s.relayed, s.pending = map[int]*relayed{}, map[int]bool{}
	issued := map[int]*journal.Event{} // by task
	for i := range j.Events {
		switch event := &j.Events[i]; event.Kind {
		case journal.Issued:
			issued[event.Task] = event
		case journal.FaultStruck:
			delete(issued, event.Task)
		case journal.Answered:
			if question := issued[event.Task]; question != nil {
				s.prompt[question.Step] = event.Time-question.Time < time.Millisecond
			}
		}
	}
	return s
}

func (s *story) sentence(event *journal.Event) string {
	switch data := event.Data.(type) {
	case *journal.Command:
		s.asked[event.Task] = strings.TrimSpace(data.Collection + " " + data.Name)
		if ofStore(data.Point) {
			s.asked[event.Task] = abbreviate(data.Name)
			s.relayed[event.Task] = &relayed{prompt: s.prompt[event.Step]}
		}
		s.pending[event.Task] = !s.prompt[event.Step]
		if s.prompt[event.Step] {
			return ""
		}
		return "sends: " + s.asked[event.Task]
	case *journal.Reply:
		if event.Kind == journal.Applied {
			s.number[event.Task] = data.Documents
			if backendOf(data.Point) == ofHTTP && s.pending[event.Task] {
				return s.served(event.Task, s.answer(event.Task, data))
			}
			return ""
		}
		return s.asked[event.Task] + " → " + s.answer(event.Task, data)
	case *journal.Write:
		return written(event.Kind, data)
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
		return "✗ FAULT: " + inWords(data.Fault)
	case *journal.Member:
		if event.Kind == journal.PrimaryElected {
			return fmt.Sprintf("member %d is elected primary", data.Number)
		}
		return fmt.Sprintf("member %d rejoins as a secondary, and rolls back %d writes", data.Number, data.Undone)
	}
	return s.ofProcess(event)
}

// served shows that a command took effect, although its caller has no reply yet.
func (s *story) served(task int, result string) string {
	return "● the server runs " + shorten(s.asked[task], 40) + " → " + result
}

func written(kind journal.Kind, write *journal.Write) string {
	switch kind {
	case journal.Deleted:
		return fmt.Sprintf("● %s %s is deleted", write.Collection, write.Key)
	case journal.Expired:
		return fmt.Sprintf("● %s %s expires", write.Collection, write.Key)
	}
	return fmt.Sprintf("● %s %s is now %s", write.Collection, write.Key, brief(write.Document))
}

func (s *story) ofProcess(event *journal.Event) string {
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

// answer says what a process was told.
func (s *story) answer(task int, reply *journal.Reply) string {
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

func inWords(fault faults.Fault) string {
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

// brief writes a document without its key, and short enough for a line.
func brief(document bson.D) string {
	var fields []string
	for _, field := range document {
		if field.Key != "_id" {
			fields = append(fields, field.Key+": "+briefValue(field.Value))
		}
	}
	return shorten("{"+strings.Join(fields, ", ")+"}", 200)
}

func shorten(text string, most int) string {
	if runes := []rune(text); len(runes) > most {
		return string(runes[:most]) + "…"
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
		if at := v.Time().UTC(); at.Before(begin) || at.Sub(begin) >= 24*time.Hour {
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
