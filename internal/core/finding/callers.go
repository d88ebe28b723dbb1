package finding

import (
	"path"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/digest"
	"github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// Line is a line of source that issues a command, or calls a function that does.
type Line struct {
	File     string `json:"file"` // from the root of its module, with slashes
	Line     int    `json:"line"`
	Function string `json:"function"`
}

// Callers maps the commands of a run to the code that issued them.
type Callers struct {
	journal *journal.Journal
	stacks  map[int][]uintptr // by the command's journal index
}

const maxStackDepth = 96

// CallersOf replays a run to record the stack of each command. The result is empty if the subject
// is nil, or the replay fails.
func CallersOf(subject Subject, outcome *Outcome) *Callers {
	c := &Callers{journal: outcome.Journal, stacks: map[int][]uintptr{}}
	if subject == nil {
		return c
	}
	var buffer [maxStackDepth]uintptr
	known := map[uint64][]uintptr{} // interned, since most commands share their stack
	_, err := subject.Run(outcome.Plan, outcome.Seed, world.Hooks{Issuing: func(event int, stack []uintptr) {
		if stack == nil {
			stack = buffer[:runtime.Callers(2, buffer[:])]
		}
		sum := digest.Sum(0)
		for _, pc := range stack {
			sum = sum.Numbers(int64(pc))
		}
		if same := known[uint64(sum)]; slices.Equal(same, stack) {
			stack = same
		} else {
			stack = slices.Clone(stack)
			known[uint64(sum)] = stack
		}
		c.stacks[event] = stack
	}})
	if err != nil {
		clear(c.stacks)
	}
	return c
}

// Lines returns the line that issued the command at a journal index, followed by its callers.
func (c *Callers) Lines(event int) []Line { return linesOf(c.frames(event)) }

// frames returns those of a command's stack that are shown.
func (c *Callers) frames(event int) (shown []runtime.Frame) {
	stack := c.stacks[event]
	if len(stack) == 0 {
		return nil
	}
	frames := runtime.CallersFrames(stack)
	for more := true; more; {
		var frame runtime.Frame
		frame, more = frames.Next()
		if _, ok := fileOf(frame); ok && !isGenerated(frame.File) {
			shown = append(shown, frame)
		}
	}
	return shown
}

func linesOf(frames []runtime.Frame) (lines []Line) {
	for _, frame := range frames {
		file, _ := fileOf(frame)
		lines = append(lines, Line{file, frame.Line, frame.Function[strings.LastIndexByte(frame.Function, '/')+1:]})
	}
	return lines
}

func sourcesOf(frames []runtime.Frame) (sources []Source) {
	for _, frame := range frames {
		sources = append(sources, simos.SourceOf(frame))
	}
	return sources
}

// At returns the lines that issued the last command of the task that ran in a step. If that task
// has sent none, as with a handler, it uses the process's last write. For a step of no process,
// such as the end of the run, it uses the command of the last fault, or else the last command.
func (c *Callers) At(step int) []Line { return linesOf(c.framesAt(step)) }

// SourcesAt is At, with the packages and the paths of the lines.
func (c *Callers) SourcesAt(step int) []Source { return sourcesOf(c.framesAt(step)) }

// SourcesOfFault returns the lines that issued the last command which a fault has hit, or nil.
func (c *Callers) SourcesOfFault() []Source {
	for i, event := range slices.Backward(c.journal.Events) {
		if event.Kind != journal.FaultStruck {
			continue
		}
		if frames := c.issuedBy(event.Task, i); frames != nil {
			return sourcesOf(frames)
		}
	}
	return nil
}

func (c *Callers) framesAt(step int) []runtime.Frame {
	events := c.journal.Events
	last := len(events) - 1
	for last > 0 && events[last].Step > step {
		last--
	}
	process := 0
	for i := last; i >= 0 && events[i].Step == step; i-- {
		if lines := c.issuedBy(events[i].Task, i); lines != nil {
			return lines
		}
		process = max(process, events[i].Process)
	}
	for _, matches := range []func(*journal.Event) bool{
		func(e *journal.Event) bool { return process > 0 && e.Kind == journal.Wrote && e.Process == process },
		func(e *journal.Event) bool { return e.Kind == journal.FaultStruck },
		func(e *journal.Event) bool { return e.Kind == journal.Issued },
	} {
		for i := last; i >= 0; i-- {
			if !matches(&events[i]) {
				continue
			}
			if lines := c.issuedBy(events[i].Task, i); lines != nil {
				return lines
			}
		}
	}
	return nil
}

// Behind returns the lines that issued the command behind the event at a journal index: the last
// command of its task.
func (c *Callers) Behind(event int) []Line {
	return linesOf(c.issuedBy(c.journal.Events[event].Task, event))
}

// issuedBy returns the lines of a task's last command up to a journal index.
func (c *Callers) issuedBy(task, until int) []runtime.Frame {
	if task == 0 {
		return nil
	}
	for i, event := range slices.Backward(c.journal.Events[:until+1]) {
		if event.Task == task && event.Kind == journal.Issued {
			return c.frames(i)
		}
	}
	return nil
}

const module = "github.com/fencepost-sim/fencepost/"

// mainModule is the import path prefix of the running program or test.
var mainModule = func() string {
	if info, known := debug.ReadBuildInfo(); known && info.Main.Path != "" {
		return info.Main.Path + "/"
	}
	return module
}()

// fileOf returns a frame's file relative to its module root, so that it does not depend on the
// build directory. Only code that decides what to issue is shown, not the harness or the layers
// that every command passes through.
func fileOf(frame runtime.Frame) (file string, shown bool) {
	slash := strings.LastIndexByte(frame.Function, '/') + 1
	name, _, _ := strings.Cut(frame.Function[slash:], ".")
	folder := frame.Function[:slash] + name
	test := strings.HasSuffix(frame.File, "_test.go")
	folder = strings.TrimSuffix(folder, "_test")
	where, file := path.Split(strings.ReplaceAll(frame.File, `\`, "/"))
	if folder+"/" != mainModule && path.Base(where) != path.Base(folder) {
		return "", false // a generic function of another package, named after its caller
	}
	if relative, is := strings.CutPrefix(folder+"/", module); is {
		engine := strings.HasPrefix(relative, "engine/") && !slices.Contains(forwardingPackages, strings.TrimSuffix(relative, "/"))
		return relative + file, engine || test || strings.HasPrefix(relative, "examples/")
	}
	relative, is := strings.CutPrefix(folder+"/", mainModule)
	return relative + file, is
}

// forwardingPackages are the engine's packages that only pass commands on.
var forwardingPackages = []string{
	"engine/host", "engine/store", "engine/store/mongostore", "engine/internal/process",
	"internal/protocol/redisport", "internal/protocol/pgport",
}
