package timeline

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/text/clip"
)

// User returns the text of every event of a user's test: each command with its writes and its
// result, and a plugin's own steps if protocol describes them. Repetitions are folded, except
// for the events whose indexes are in evidence.
func User(j *journal.Journal, protocol func(*journal.Event) string, evidence []int) []string {
	return UserWithOrigins(j, protocol, evidence, nil)
}

// UserWithOrigins is User, and names the code behind the commands at some indexes of the journal.
// Commands of different origins are not folded together.
func UserWithOrigins(j *journal.Journal, protocol func(*journal.Event) string, evidence []int, origins map[int]string) []string {
	own := newUserView(j)
	unnamed := map[int]string{} // by task: the origin of a command that has no line yet
	texts := make([]string, len(j.Events))
	byProcess := make([][]int, len(j.Processes)+1) // the indexes of events that have a text
	for i := range j.Events {
		event := &j.Events[i]
		if protocol != nil {
			if texts[i] = protocol(event); !isUserEvent(event) {
				continue
			}
		}
		if texts[i] = own.sentence(event); event.Kind == journal.Issued {
			unnamed[event.Task] = origins[i]
		}
		if origin := unnamed[event.Task]; origin != "" && texts[i] != "" && !isFault(event) {
			delete(unnamed, event.Task)
			texts[i] += "  (" + origin + ")"
		}
		for _, outcome := range []string{faultspec.Refused, faultspec.Unanswered} {
			if dial, is := strings.CutSuffix(texts[i], outcome); is {
				byProcess[event.Process] = dropLast(texts, byProcess[event.Process], dial+" → sent")
			}
		}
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
	return texts
}

// dropLast removes the last of the events that has the text, if it is a recent one.
func dropLast(texts []string, events []int, text string) []int {
	for i := len(events) - 1; i >= max(0, len(events)-maxCycle); i-- {
		if texts[events[i]] == text {
			texts[events[i]] = ""
			return slices.Delete(events, i, i+1)
		}
	}
	return events
}

// isUserEvent reports whether an event comes from the user's code rather than from an engine.
func isUserEvent(event *journal.Event) bool {
	point := ""
	switch data := event.Data.(type) {
	case *journal.Command:
		point = data.Point
	case *journal.Reply:
		point = data.Point
	case journal.Changer:
		point = data.Change().Point
	}
	return faultspec.BackendOf(point) != faultspec.Engine || event.Kind == journal.ProcessDied || event.Kind == journal.Remarked
}

type userView struct {
	// answeredAtOnce has the tasks whose reply has come as soon as the server had run the request.
	answeredAtOnce map[int]bool

	start   time.Time
	closing bool           // the processes have been asked to exit
	command map[int]string // by task
	number  map[int]int64  // by task: the document count, or the HTTP status
	// by request: the reply came at once, with no fault in between
	prompt map[requestKey]bool
	// by task: a Redis or PostgreSQL command, whose result follows as a remark
	relayed map[int]*relayed
	// by task: its last command has a line of its own, since the reply was late or lost
	pending map[int]bool
	files   map[*journal.Event]string // see fileTexts

	statements map[int]journal.Statement
	sessions   []int // of PostgreSQL, in the order of their first statements
}

// requestKey needs the task, since one step can have many calls of an embedded store.
type requestKey struct{ step, task int }

func keyOf(request *journal.Event) requestKey { return requestKey{request.Step, request.Task} }

type relayed struct {
	prompt bool
	// plain says that the moment at which the server runs it tells nothing more than its answer.
	plain   bool
	result  string
	stalled time.Duration
}

func newUserView(j *journal.Journal) *userView {
	s := &userView{command: map[int]string{}, number: map[int]int64{}, prompt: map[requestKey]bool{}, statements: j.Statements}
	s.files = fileTexts(j)
	s.relayed, s.pending = map[int]*relayed{}, map[int]bool{}
	s.answeredAtOnce = map[int]bool{}
	issued, applied := map[int]*journal.Event{}, map[int]time.Duration{} // by task
	for i := range j.Events {
		switch event := &j.Events[i]; event.Kind {
		case journal.RunStarted:
			s.start = time.UnixMilli(event.Data.(*journal.Start).Clock)
		case journal.Issued:
			issued[event.Task] = event
		case journal.Applied:
			applied[event.Task] = event.Time
		case journal.FaultStruck:
			delete(issued, event.Task)
		case journal.Answered:
			if request := issued[event.Task]; request != nil {
				s.prompt[keyOf(request)] = event.Time-request.Time < time.Millisecond
				s.answeredAtOnce[event.Task] = event.Time-applied[event.Task] < time.Millisecond
			}
		}
	}
	return s
}

func (s *userView) sentence(event *journal.Event) string {
	s.closing = s.closing || event.Kind == journal.ProcessClosing
	if text, isFile := s.files[event]; isFile {
		return text
	}
	switch data := event.Data.(type) {
	case *journal.Command:
		s.command[event.Task] = s.session(event.Task, data.Point) + Command(data)
		if faultspec.Relayed(data.Point) {
			s.relayed[event.Task] = &relayed{prompt: s.prompt[keyOf(event)], plain: !data.Operation().MayChange() && s.answeredAtOnce[event.Task]}
		}
		s.pending[event.Task] = !s.prompt[keyOf(event)]
		if s.prompt[keyOf(event)] {
			return ""
		}
		return "sends: " + s.command[event.Task]
	case *journal.Reply:
		if event.Kind == journal.Applied {
			s.number[event.Task] = data.Documents
			if faultspec.BackendOf(data.Point) == faultspec.HTTP && s.pending[event.Task] {
				return s.served(event.Task, s.result(event.Task, data))
			}
			return ""
		}
		if strings.HasSuffix(s.command[event.Task], faultspec.ControlFrames) && data.Error == "" && !s.pending[event.Task] {
			return ""
		}
		return s.command[event.Task] + " → " + s.result(event.Task, data)
	case journal.Changer:
		return s.describeWrite(event.Kind, data.Change())
	case *journal.Remark:
		command := s.relayed[event.Task]
		if command == nil {
			return withoutControls(withoutSecrets(data.Text))
		}
		command.result = withoutSecrets(data.Text)
		if values := s.statements[event.Task].Values; values != "" {
			command.result += " {" + Printable(values) + "}"
		}
		if command.prompt || command.plain {
			return ""
		}
		return s.served(event.Task, command.result)
	case *journal.Fault:
		if command := s.relayed[event.Task]; command != nil && data.Kind == faults.Stall {
			command.stalled += data.Span
		}
		return "✗ FAULT: " + Fault(data.Fault, true)
	case *journal.Obstacle:
		return "✗ FAULT: " + Fault(data.Fault, false)
	case *journal.Pause:
		return "" // the fault's line says it
	case *journal.End:
		if event.Kind == journal.ProcessDied && data.Reason == "exit" && s.closing {
			return "exits"
		}
		if event.Kind == journal.ProcessDied && data.Reason == "done" && !data.Unhandled {
			return "its main function has returned"
		}
	case *journal.Problem:
		if event.Kind == journal.ErrorReported && strings.HasPrefix(data.Error, "panic: ") { // of any goroutine
			return "✗ " + withoutSecrets(data.Error)
		}
		if event.Kind == journal.ErrorReported {
			return "✗ its main function returns: " + withoutSecrets(data.Error)
		}
	}
	return Describe(event)
}

// decoded replaces the size of a packet with its meaning, if that is known.
func decoded(command string) string {
	raw, meaning, known := strings.Cut(command, faultspec.Decoded)
	if !known {
		return command
	}
	destination, _, _ := strings.Cut(raw, ": ")
	return destination + ": " + Printable(meaning)
}

// withHost turns "POST /pay" into "POST bank/pay". Only the injection point has the host.
func withHost(request, point string) string {
	if method, target, _ := strings.Cut(request, " "); strings.HasPrefix(target, "/") {
		_, host, _ := strings.Cut(point, ".")
		return method + " " + host + target
	}
	return request
}

// session names the connection of an SQL statement: transactions and locks belong to it.
func (s *userView) session(task int, point string) string {
	number := s.statements[task].Session
	if number == 0 || !faultspec.BackendOf(point).Is(faultspec.Tables) {
		return ""
	}
	if !slices.Contains(s.sessions, number) {
		s.sessions = append(s.sessions, number)
	}
	return fmt.Sprintf("[session %d] ", slices.Index(s.sessions, number)+1)
}

// served shows that a command took effect, although its caller has no reply yet.
func (s *userView) served(task int, result string) string {
	return "● the server runs " + clip.To(s.command[task], 52) + " → " + result
}

func (s *userView) describeWrite(kind journal.Kind, write journal.Change) string {
	switch kind {
	case journal.Deleted:
		return fmt.Sprintf("● %s %s is deleted", write.Collection, write.Key)
	case journal.Expired:
		return fmt.Sprintf("● %s %s expires", write.Collection, write.Key)
	}
	return fmt.Sprintf("● %s %s is now %s", write.Collection, write.Key, clip.To(withoutSecrets(write.Brief(s.start)), 200))
}

// result formats the reply that a process received.
func (s *userView) result(task int, reply *journal.Reply) string {
	switch number := s.number[task]; {
	case reply.Error != "":
		return clip.To(withoutSecrets(reply.Error), 80)
	case s.relayed[task] != nil && s.relayed[task].stalled >= time.Second:
		// A client can read a reply at its deadline, and discard it.
		return fmt.Sprintf("%s, %v late: the client may have timed out", s.relayed[task].result, s.relayed[task].stalled)
	case s.relayed[task] != nil:
		return s.relayed[task].result
	case faultspec.BackendOf(reply.Point) == faultspec.Network:
		return "sent"
	case faultspec.BackendOf(reply.Point) == faultspec.HTTP:
		return fmt.Sprintf("status %d", number)
	case number == 1:
		return "1 document"
	default:
		return fmt.Sprintf("%d documents", number)
	}
}

// abbreviate shortens a long statement, and keeps its first parameters.
func abbreviate(command string) string {
	if statement, parameters, has := strings.Cut(command, " -- "); has {
		return clip.To(statement, 160) + " -- " + clip.To(parameters, 100)
	}
	return clip.To(command, 200)
}
