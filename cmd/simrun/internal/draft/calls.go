package draft

// Which functions a draft calls: an operation for each method, and Close.

import (
	"fmt"
	"go/ast"
	"go/types"
	"regexp"
	"slices"
	"strings"
)

var (
	// closers end the life of a value. The first that a type has becomes Workload.Close.
	closers = []string{"Close", "Shutdown", "StopAndWait", "StopWait", "Stop", "Release"}
	// Some methods hang or panic by design unless they are called in a certain order.
	ordered = regexp.MustCompile(`^((Try)?R?(Lock|Unlock|Acquire)|Release|Done|Wait|Run|Init|Serve|ListenAndServe.*|Must.*)$`)
	panics  = regexp.MustCompile(`\bpanics?\b`)
	// panicsAfterEnd matches a sentence such as "It panics if the pool is stopped".
	panicsAfterEnd = regexp.MustCompile(`(?i)\bpanics?\b[^.]*\b(clos|stop|shut|releas)|\b(clos|stop|shut|releas)[^.]*\bpanics?\b`)
	// The comment of a stream has to promise concurrent use, since its locks may serve only its
	// own goroutines.
	shared    = regexp.MustCompile(`(?i)\bsafe\b[^.]*\b(concurrent|goroutines)|(thread|goroutine|concurrency).safe|multiple\s+goroutines`)
	notShared = regexp.MustCompile(`(?i)(\bnot|n't)\b[^.]*\b(safe|goroutines)\b`)
	// blocks matches a comment whose first sentences say so.
	blocks = regexp.MustCompile(`^([^.]*\.)?[^.]*\b([Bb]locks|will block|waits)\b`)
)

func (g *generator) fill(d *Draft, subject *types.TypeName) error {
	t, err := g.construct(d, subject)
	if err != nil {
		return err
	}
	if len(g.databases) > 0 && d.Skip == "" {
		d.Skip = "the field " + g.databases[0] + ", needs a database: open it on simpostgres, simredis or simmongo"
	}
	if d.Skip != "" {
		d.Gaps = append(d.Gaps, d.Skip+", so the test is skipped")
	}
	methods := methodsOf(t)
	d.Hint = tableHint(methods, len(g.databases) > 0)
	closer := closerOf(methods)
	for _, m := range methods {
		name, doc := m.Name(), g.docs[m.Origin().Pos()]
		method, err := g.instance("subject", m)
		if err != nil {
			d.Gaps = append(d.Gaps, fmt.Sprint(name, " needs ", err))
			continue
		}
		signature := method.Signature
		call, err := g.call(method.name, signature, drawn)
		waits := blocks.MatchString(doc) && !strings.Contains(call, "(ctx")
		switch {
		case strings.Contains(doc, "Deprecated:"):
		case m == closer:
			call, _ = g.call(method.name, signature, fixed)
			d.Close = returning(strings.Replace(call, "(ctx", "(context.Background()", 1), signature)
		case slices.Contains(closers, name) && needsNothing(m) || name == "Close":
			d.Gaps = append(d.Gaps, name+" may end the value too, but a workload has one Close")
		case name == "Start" && needsNothing(m):
			// Start may block, so it gets a goroutine, and a moment to come before Close.
			d.Construct += "\ngo " + call + "\ntime.Sleep(time.Millisecond)"
		case ordered.MatchString(name) && release(signature) == "" || waits:
			d.Gaps = append(d.Gaps, name+" may block or panic unless other calls come before or after it")
		case closer != nil && slices.Contains([]string{"Reset", "Reopen", "Restart"}, name):
			d.Gaps = append(d.Gaps, name+" may revive the value after "+closer.Name()+", but a workload has one Close")
		case closer != nil && panicsAfterEnd.MatchString(doc):
			d.Gaps = append(d.Gaps, name+" may panic after "+closer.Name()+", which a workload calls at any time")
		case panics.MatchString(doc) && strings.Contains(call, "d.Int("):
			d.Gaps = append(d.Gaps, name+" needs numbers for which it does not panic")
		case err != nil:
			d.Gaps = append(d.Gaps, fmt.Sprint(name, " needs ", err))
		default:
			d.Ops = append(d.Ops, Op{name, returning(call, signature)})
		}
	}
	if len(d.Ops) == 0 {
		return fmt.Errorf("%s has no exported method that a draft can call%s", d.Type, strings.Join(append([]string{""}, d.Gaps...), "\n\t"))
	}
	if doc := g.docs[subject.Pos()]; slices.ContainsFunc(methods, streams) && (!shared.MatchString(doc) || notShared.MatchString(doc)) {
		d.Sequential = "the type is a stream"
		d.Gaps = append(d.Gaps, d.Type+" is a stream, so one goroutine calls it; remove Goroutines if it is safe for concurrent use")
	} else if !synchronizes(t, map[types.Type]bool{}) && !types.IsInterface(t) {
		d.Sequential = "the type has no lock, channel or atomic"
	}
	return nil
}

// streams reports whether a method is that of io.Reader or io.Writer.
func streams(m *types.Func) bool {
	parameters := m.Signature().Params()
	return (m.Name() == "Read" || m.Name() == "Write") && parameters.Len() == 1 && parameters.At(0).Type().String() == "[]byte"
}

// pointerTo returns the type that has all the methods of a variable of type t.
func pointerTo(t types.Type) types.Type {
	if _, is := t.Underlying().(*types.Pointer); is || types.IsInterface(t) {
		return t
	}
	return types.NewPointer(t)
}

func elementOf(t types.Type) types.Type {
	if pointer, is := types.Unalias(t).(*types.Pointer); is {
		return pointer.Elem()
	}
	return t
}

// typeArguments chooses string, or int if the constraint rules that out.
func typeArguments(parameters *types.TypeParamList) (all []types.Type) {
	for parameter := range parameters.TypeParams() {
		if text := types.Typ[types.String]; types.Satisfies(text, parameter.Constraint().Underlying().(*types.Interface)) {
			all = append(all, text)
		} else {
			all = append(all, types.Typ[types.Int])
		}
	}
	return all
}

func instantiate(t types.Type) (types.Type, error) {
	generic, is := t.(interface{ TypeParams() *types.TypeParamList })
	if !is || generic.TypeParams().Len() == 0 {
		return t, nil
	}
	t, err := types.Instantiate(nil, t, typeArguments(generic.TypeParams()), true)
	if err != nil {
		return nil, fmt.Errorf("type arguments other than string and int: %w", err)
	}
	return t, nil
}

func methodsOf(t types.Type) (all []*types.Func) {
	for selection := range types.NewMethodSet(t).Methods() {
		if ast.IsExported(selection.Obj().Name()) {
			all = append(all, selection.Obj().(*types.Func))
		}
	}
	return all
}

// needsNothing reports whether a method takes at most a context.
func needsNothing(m *types.Func) bool {
	parameters := m.Signature().Params()
	return parameters.Len() == 0 || parameters.Len() == 1 && parameters.At(0).Type().String() == "context.Context"
}

func closerOf(methods []*types.Func) *types.Func {
	for _, name := range closers {
		if i := slices.IndexFunc(methods, func(m *types.Func) bool { return m.Name() == name && needsNothing(m) }); i >= 0 {
			return methods[i]
		}
	}
	return nil
}

func returnsError(s *types.Signature) bool {
	return s.Results().Len() > 0 && s.Results().At(s.Results().Len()-1).Type().String() == "error"
}

// release returns the statement that gives back what a call has returned as result, or "".
func release(s *types.Signature) string {
	if s.Results().Len() == 0 {
		return ""
	}
	t, statement := s.Results().At(0).Type(), "if result != nil {\nresult.%s()\n}"
	if list, is := t.(*types.Slice); is {
		t, statement = list.Elem(), "for _, result := range result {\nresult.%s()\n}"
	}
	for _, m := range methodsOf(t) {
		// A method that returns its receiver hands out no resource.
		own := s.Recv() != nil && types.Identical(t, s.Recv().Type())
		if slices.Contains([]string{"Close", "Release", "Rollback"}, m.Name()) && m.Signature().Params().Len() == 0 && pointerTo(t) == t && !own {
			return fmt.Sprintf(statement, m.Name())
		}
	}
	return ""
}

// returning makes a call the body of a function that returns an error.
func returning(call string, s *types.Signature) string {
	switch count, after := s.Results().Len(), release(s); {
	case after != "" && returnsError(s) && count > 1:
		return "result, " + strings.Repeat("_, ", count-2) + "err := " + call + "\n" + after + "\nreturn err"
	case after != "":
		return "result" + strings.Repeat(", _", count-1) + " := " + call + "\n" + after + "\nreturn nil"
	case count == 0:
		return call + "\nreturn nil"
	case !returnsError(s):
		return strings.Repeat("_, ", count-1) + "_ = " + call + "\nreturn nil"
	case count == 1:
		return "return " + call
	default:
		return strings.Repeat("_, ", count-1) + "err := " + call + "\nreturn err"
	}
}

// synchronizes reports whether a type holds a lock, a channel or an atomic.
func synchronizes(t types.Type, seen map[types.Type]bool) bool {
	if seen[t] {
		return false
	}
	seen[t] = true
	if name := t.String(); strings.HasPrefix(name, "sync.") || strings.HasPrefix(name, "sync/atomic.") {
		return true
	}
	switch t := t.Underlying().(type) {
	case *types.Chan:
		return true
	case *types.Struct:
		return slices.ContainsFunc(slices.Collect(t.Fields()), func(f *types.Var) bool { return synchronizes(f.Type(), seen) })
	case interface{ Elem() types.Type }:
		return synchronizes(t.Elem(), seen)
	}
	return false
}
