// Package calls generates workloads from the API of the engine and of package operate, and runs
// them against a model of what each call promises.
//
// A script is a list of calls, one per line, as in
//
//	publish form=batch keys=stored-first transaction=commit
//
// catalogue.go lists the calls and the values of their parameters, generate.go combines them, and
// run.go makes them. The model judges a call when it returns, by its result and by the documents
// that it has changed. A broken promise becomes a remark in the journal, which violates I17. The
// other invariants then follow the stored events and actions to the end of the run.
package calls

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// Kind is a call of the API.
type Kind struct {
	Name string
	// Weight is how often it is drawn, relative to the other kinds.
	Weight int
	// Uses names, separated by spaces, the functions and methods that it calls.
	Uses   string
	Params []Param
	// Masks are settings that hide the effect of the other values, as in "a=x|y b=z".
	Masks []string
}

// Param is one choice that a call makes.
type Param struct {
	Name string
	// Values begin with the simplest, which a line may leave out.
	Values []string
	// Draws names, separated by spaces, the arguments and fields that the choice sets.
	Draws string
}

// Call is a kind with a value for each parameter.
type Call struct {
	Kind *Kind
	// Choices has an index into the Values of each parameter.
	Choices []int
}

// Script is a list of calls, of which the first, and no other, is "open".
type Script []Call

// simplest returns the call with the first value of each parameter, or false for an unknown name.
func simplest(name string) (Call, bool) {
	i := slices.IndexFunc(Kinds, func(k *Kind) bool { return k.Name == name })
	if i < 0 {
		return Call{}, false
	}
	return Call{Kinds[i], make([]int, len(Kinds[i].Params))}, true
}

func (k *Kind) index(param string) int {
	return slices.IndexFunc(k.Params, func(p Param) bool { return p.Name == param })
}

// get returns the value of a parameter, or "" if the call has no such parameter.
func (c Call) get(param string) string {
	i := c.Kind.index(param)
	if i < 0 {
		return ""
	}
	return c.Kind.Params[i].Values[c.Choices[i]]
}

func (c Call) is(param string) bool { return c.get(param) == "yes" }

// duration reads a value such as "2s". "default" is zero. "none" and "forever" are -1, as are
// engine.NoDelay and engine.KeepForever.
func (c Call) duration(param string) time.Duration {
	value := c.get(param)
	if value == "none" || value == "forever" {
		return -1
	}
	d, _ := time.ParseDuration(value) // zero for a word
	return d
}

// number reads a value such as "2". "default" is zero, and "none" is -1, as is engine.NoRetries.
func (c Call) number(param string) (n int) {
	if c.get(param) == "none" {
		return -1
	}
	_, _ = fmt.Sscan(c.get(param), &n) // zero for a word
	return n
}

// set applies a setting such as "keys=new".
func (c Call) set(setting string) error {
	name, value, _ := strings.Cut(setting, "=")
	i := c.Kind.index(name)
	if i < 0 {
		return fmt.Errorf("%s has no parameter %q", c.Kind.Name, name)
	}
	choice := slices.Index(c.Kind.Params[i].Values, value)
	if choice < 0 {
		return fmt.Errorf("%s of %s is %q; it must be one of %v", name, c.Kind.Name, value, c.Kind.Params[i].Values)
	}
	c.Choices[i] = choice
	return nil
}

// String writes the call as a line, without the parameters that have their first value.
func (c Call) String() string {
	line := c.Kind.Name
	for i, param := range c.Kind.Params {
		if c.Choices[i] > 0 {
			line += " " + param.Name + "=" + param.Values[c.Choices[i]]
		}
	}
	return line
}

// Lines returns the text that Parse reads.
func (s Script) Lines() (lines []string) {
	for _, call := range s {
		lines = append(lines, call.String())
	}
	return lines
}

// Parse reads a script.
func Parse(lines []string) (script Script, err error) {
	for i, line := range lines {
		call, err := parseCall(line)
		if err != nil {
			return nil, fmt.Errorf("call %d: %w", i+1, err)
		}
		if (call.Kind.Name == "open") != (i == 0) {
			return nil, fmt.Errorf("call %d: the first call, and no other, must be open", i+1)
		}
		script = append(script, call)
	}
	return script, nil
}

func parseCall(line string) (Call, error) {
	name, settings, _ := strings.Cut(line, " ")
	call, ok := simplest(name)
	if !ok {
		return Call{}, fmt.Errorf("unknown call %q", name)
	}
	for setting := range strings.FieldsSeq(settings) {
		if err := call.set(setting); err != nil {
			return Call{}, err
		}
	}
	return call, nil
}

// written parses a line that this package has written itself.
func written(line string) Call {
	call, err := parseCall(line)
	if err != nil {
		panic(err)
	}
	return call
}
