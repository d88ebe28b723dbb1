package explore

import (
	"path"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/runtime/digest"
	"github.com/fencepost-sim/fencepost/sim/journal"
)

// Line is a line of source that issues a command, or calls a function that does.
type Line struct {
	File     string `json:"file"` // from the root of its module, with slashes
	Line     int    `json:"line"`
	Function string `json:"function"`
}

// Traced is a subject that shows which code issues its commands.
type Traced interface {
	Subject
	// Trace runs a plan and calls issuing for every command; see sim.World.Issuing.
	Trace(plan faults.Plan, seed uint64, issuing func(event int, asked []uintptr)) error
}

// Trace implements Traced.
func (l Load) Trace(plan faults.Plan, seed uint64, issuing func(event int, asked []uintptr)) error {
	world, err := l.Workload.World(plan, seed, l.Bug, nil)
	if err != nil {
		return err
	}
	world.Issuing(issuing)
	l.Workload.Finished(world, plan, seed)
	return nil
}

// Callers are which code issued the commands of a run.
type Callers struct {
	journal *journal.Journal
	stacks  map[int][]uintptr // by the place of the command in the journal
}

// deepest is how many calls of a stack are looked at.
const deepest = 96

// CallersOf runs a finished run again, to see which code issues its commands. It knows of none if
// the subject does not show it, or the run cannot be repeated.
func CallersOf(subject Subject, outcome *Outcome) *Callers {
	c := &Callers{journal: outcome.Journal, stacks: map[int][]uintptr{}}
	traced, shows := subject.(Traced)
	if !shows {
		return c
	}
	var buffer [deepest]uintptr
	known := map[uint64][]uintptr{} // the same code issues most commands
	err := traced.Trace(outcome.Plan, outcome.Seed, func(event int, stack []uintptr) {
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
	})
	if err != nil {
		clear(c.stacks)
	}
	return c
}

// Lines returns the line that issued the command at this place of the journal, and then the lines
// that called it.
func (c *Callers) Lines(event int) (lines []Line) {
	stack := c.stacks[event]
	if len(stack) == 0 {
		return nil
	}
	frames := runtime.CallersFrames(stack)
	for more := true; more; {
		var frame runtime.Frame
		frame, more = frames.Next()
		if file, shown := fileOf(frame); shown {
			lines = append(lines, Line{file, frame.Line, frame.Function[strings.LastIndexByte(frame.Function, '/')+1:]})
		}
	}
	return lines
}

// At returns the lines that issued the command to which a step belongs: that of the task which did
// something in it. If the task has sent none, as that of a handler, it is what the process wrote
// last. What happened at no step of a process, such as the end, leads to the last fault, and that
// to the command that it struck; without a fault, to the last command.
func (c *Callers) At(step int) []Line {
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
	for _, leads := range []func(*journal.Event) bool{
		func(e *journal.Event) bool { return process > 0 && e.Kind == journal.Wrote && e.Process == process },
		func(e *journal.Event) bool { return e.Kind == journal.FaultStruck },
		func(e *journal.Event) bool { return e.Kind == journal.Issued },
	} {
		for i := last; i >= 0; i-- {
			if !leads(&events[i]) {
				continue
			}
			if lines := c.issuedBy(events[i].Task, i); lines != nil {
				return lines
			}
		}
	}
	return nil
}

// Behind returns the lines that issued the command to which an event belongs, by its place in the
// journal: the last one of its task.
func (c *Callers) Behind(event int) []Line { return c.issuedBy(c.journal.Events[event].Task, event) }

// issuedBy is the last command of a task up to an event.
func (c *Callers) issuedBy(task, until int) []Line {
	if task == 0 {
		return nil
	}
	for i, event := range slices.Backward(c.journal.Events[:until+1]) {
		if event.Task == task && event.Kind == journal.Issued {
			return c.Lines(i)
		}
	}
	return nil
}

const module = "github.com/fencepost-sim/fencepost/"

// own is the module whose program or test runs.
var own = func() string {
	if info, known := debug.ReadBuildInfo(); known && info.Main.Path != "" {
		return info.Main.Path + "/"
	}
	return module
}()

// fileOf names the file of a frame from the root of its module, which does not depend on where the
// program was built. Only code that decides what is issued is shown: not the harness, and not what
// every command goes through.
func fileOf(frame runtime.Frame) (file string, shown bool) {
	slash := strings.LastIndexByte(frame.Function, '/') + 1
	name, _, _ := strings.Cut(frame.Function[slash:], ".")
	folder := frame.Function[:slash] + name
	test := strings.HasSuffix(frame.File, "_test.go")
	folder = strings.TrimSuffix(folder, "_test")
	where, file := path.Split(strings.ReplaceAll(frame.File, `\`, "/"))
	if folder+"/" != own && path.Base(where) != path.Base(folder) {
		return "", false // a generic function of another package, in the name of its caller
	}
	if ours, is := strings.CutPrefix(folder+"/", module); is {
		engine := strings.HasPrefix(ours, "engine/") && !slices.Contains(passages, strings.TrimSuffix(ours, "/")) &&
			!strings.Contains(frame.Function, "engine.(*core).")
		return ours + file, engine || test || strings.HasPrefix(ours, "examples/")
	}
	yours, is := strings.CutPrefix(folder+"/", own)
	return yours + file, is
}

// passages are packages of the engine that hand on what others ask for.
var passages = []string{"engine/host", "engine/store", "engine/store/mongostore", "engine/idempotency/redisport", "engine/idempotency/pgport"}
