package simtest

// The lines of a timeline that are no events: the calls of a workload, and the reports of servers.
// Only a run that someone may read gets them, so making them must not change its schedule.

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/text/clip"
	"github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// noteOfServer shows a report that was made without a Process. A server has no column of its own,
// so its report goes to the process whose call it serves.
func (w *World) noteOfServer(by *simos.Process, text string) {
	j := w.core.Journal()
	if !w.narrated {
		return
	} else if world.InstanceOf(by) != nil {
		w.core.Narrate(slices.Index(j.Processes, by.Host())+1, text)
		return
	}
	if process := w.callerOfServer(); process > 0 {
		w.core.Narrate(process, "● the server reports: "+text)
	}
}

// showAs replaces the last argument of a call with the value that its number stands for.
func showAs[T any](d *Draw, name string, value T) T {
	if d.script.narrated {
		if text := valueText(value); text != "" {
			d.shown[len(d.shown)-1] = name + "=" + text
		}
	}
	return value
}

// valueText returns "" for a value that could print an address, or take a lock to print itself.
func valueText[T any](value T) (text string) {
	const maxLength = 40
	v := reflect.ValueOf(value)
	if !v.IsValid() || !isPlain(v.Type(), 0) {
		return ""
	}
	if simos.Available() {
		simos.Detached(func() { text = fmt.Sprintf("%+v", value) })
	} else {
		text = fmt.Sprintf("%+v", value)
	}
	return cmp.Or(clip.To(text, maxLength), `""`)
}

func isPlain(t reflect.Type, depth int) bool {
	const maxDepth = 3
	switch t.Kind() {
	case reflect.Struct:
		for field := range t.Fields() {
			if depth == maxDepth || !isPlain(field.Type, depth+1) {
				return false
			}
		}
		return true
	case reflect.Array, reflect.Slice:
		return depth < maxDepth && isPlain(t.Elem(), depth+1)
	}
	return t.Kind() == reflect.String || t.Kind() <= reflect.Complex128
}

// narrateStart adds the line of a call. Its arguments are drawn later, so the line is rewritten.
func (r *scriptRunner) narrateStart(c *call) {
	if r.narrated {
		r.narrate(c.text() + " …")
		output := r.w.core.Journal().Output
		c.line = output[len(output)-1]
	}
}

func (r *scriptRunner) narrateHang(c *call) { r.rewrite(c, " …") }

// narrateResult keeps a call on one line if nothing has happened during it.
func (r *scriptRunner) narrateResult(c *call, err error, began time.Duration) {
	if !r.narrated {
		return
	}
	result := " → ok"
	if err != nil {
		simos.Detached(func() { result = " → error: " + clip.FirstLine(fmt.Sprint(err)) })
	}
	if took := r.w.elapsed() - began; took >= time.Millisecond {
		result += fmt.Sprintf(", after %v", took.Round(time.Millisecond))
	}
	if j := r.w.core.Journal(); j.Output[len(j.Output)-1] == c.line && c.line.Before == len(j.Events) {
		r.rewrite(c, result)
		return
	}
	r.rewrite(c, " …")
	r.narrate(c.text() + result)
}

func (r *scriptRunner) narrate(text string) {
	r.w.core.Narrate(slices.Index(r.w.core.Journal().Processes, r.p.Name())+1, text)
}

func (r *scriptRunner) rewrite(c *call, end string) {
	output := r.w.core.Journal().Output
	for i := len(output) - 1; i >= 0 && r.narrated; i-- {
		if output[i] == c.line {
			output[i].Text = c.text() + end
			c.line = output[i]
			return
		}
	}
}

// text names a call with its goroutine and its arguments, such as "g2 put(key=k0, size=17)".
func (c *call) text() string {
	arguments := c.draw.shown
	if c.Context != "" {
		arguments = append([]string{"context=" + c.Context}, arguments...)
	}
	return fmt.Sprintf("g%d %s(%s)", c.Goroutine, c.Name, strings.Join(arguments, ", "))
}
