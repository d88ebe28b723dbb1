package draft

// The expressions that a draft passes as arguments.

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/token"
	"go/types"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/tools/go/packages"
)

type generator struct {
	docs    map[token.Pos]string // of functions and types
	others  []*types.Package     // the rest of the module, if it is loaded
	imports map[string]string    // names by path
	depth   int                  // of the value that is being written
	// databases names the fields of the literals so far that need a database.
	databases []string
}

func newGenerator(loaded []*packages.Package) *generator {
	g := &generator{docs: map[token.Pos]string{}, imports: map[string]string{}}
	for _, used := range []string{"cmp", "context", "errors", "io", "strings", "testing", "time", "github.com/fencepost-sim/fencepost/simtest"} {
		g.imports[used] = path.Base(used)
	}
	for _, p := range loaded {
		for _, file := range p.Syntax {
			for _, declaration := range file.Decls {
				switch declaration := declaration.(type) {
				case *ast.FuncDecl:
					g.docs[declaration.Name.Pos()] = declaration.Doc.Text()
				case *ast.GenDecl:
					for _, spec := range declaration.Specs {
						if t, is := spec.(*ast.TypeSpec); is {
							g.docs[t.Name.Pos()] = cmp.Or(t.Doc, declaration.Doc).Text()
						}
					}
				}
			}
		}
	}
	return g
}

func (g *generator) qualify(p *types.Package) string {
	taken := append(slices.Collect(maps.Values(g.imports)), "c", "t", "w", "p", "d", "ctx", "err", "subject", "result")
	for name := p.Name(); g.imports[p.Path()] == ""; name += "pkg" {
		if !slices.Contains(taken, name) {
			g.imports[p.Path()] = name
		}
	}
	return g.imports[p.Path()]
}

func (g *generator) name(t types.Type) string { return types.TypeString(t, g.qualify) }

// hidden matches the name of a type that a test of another package cannot write.
var hidden = regexp.MustCompile(`\binternal[/.]|\.[a-z_]\w*($|[^\w./-])`)

// choice says what decides a value.
type choice int

const (
	drawn choice = iota // a draw of the operation
	set                 // a setting of the run
	fixed               // nothing: a callback may run after its operation has returned
)

// oneOf returns an expression for one of the values, of which the first is the usual one.
func (c choice) oneOf(name string, values ...string) string {
	if c == fixed || len(values) == 1 {
		return values[0]
	}
	return fmt.Sprintf("simtest.%s, %q, %s)", [...]string{drawn: "Pick(d", set: "Setting(w"}[c], name, strings.Join(values, ", "))
}

// call leaves out variadic arguments other than plain values, since those are options.
func (g *generator) call(function string, s *types.Signature, c choice) (string, error) {
	var arguments []string
	for i := range s.Params().Len() {
		t, name := s.Params().At(i).Type(), s.Params().At(i).Name()
		if s.Variadic() && i == s.Params().Len()-1 {
			t = t.(*types.Slice).Elem()
			if _, plain := t.Underlying().(*types.Basic); c != drawn || !plain && t.String() != "any" {
				break
			}
		}
		if slices.Contains([]string{"", "_", "process", "goroutine", "idle", "context"}, name) { // a plan reserves those
			name = fmt.Sprint("argument", i+1)
		}
		argument, err := g.value(t, name, c)
		if err != nil {
			return "", err
		}
		arguments = append(arguments, argument)
	}
	return function + "(" + strings.Join(arguments, ", ") + ")", nil
}

var (
	namesData    = regexp.MustCompile(`(?i)^([bpvx]|.*(val|value|data|msg|message|body|payload|item|entry))s?$`)
	namesFile    = regexp.MustCompile(`(?i)(dir|directory|folder|path|file|filename|fname)$`)
	namesOrder   = regexp.MustCompile(`(?i)less|compar|cmp`)
	namesAddress = regexp.MustCompile(`(?i)(addr|address|url|uri|host|dsn|endpoint|sourcename|^fd)s?$`)
)

func (g *generator) value(t types.Type, name string, c choice) (string, error) {
	const maxDepth = 3
	g.depth++
	defer func() { g.depth-- }()
	gap := fmt.Errorf("a value for %s, of type %s", name, types.TypeString(t, (*types.Package).Name))
	durations := c.oneOf(name, "time.Second", "10*time.Millisecond", "time.Minute")
	if known := map[string]string{
		"context.Context": "ctx", "time.Duration": durations, "time.Time": "time.Now().Add(" + durations + ")",
		"error": `errors.New("failed")`, "io.Writer": "io.Discard", "io.Reader": `strings.NewReader("data")`,
		"io/fs.FileMode": "0o700", "<-chan struct{}": "ctx.Done()",
	}[types.Unalias(t).String()]; known != "" {
		return known, nil
	} else if g.depth > maxDepth || hidden.MatchString(t.String()) || namesAddress.MatchString(name) {
		return "", gap
	}
	text := fmt.Sprintf("%q", name)
	switch {
	case c == drawn && namesData.MatchString(name):
		text = "d.Value()"
	case c == drawn:
		text = "d.Key()"
	}
	if namesFile.MatchString(name) {
		text = `w.Disk("app").Path(` + text + ")"
	}
	switch u := t.Underlying().(type) {
	case *types.Basic:
		return g.basic(t, name, text, c), nil
	case *types.Interface:
		if u.Empty() {
			return text, nil
		}
	case *types.Slice:
		if types.Identical(u.Elem(), types.Typ[types.Byte]) {
			return g.name(t) + "(" + text + ")", nil
		}
		element, err := g.value(u.Elem(), name, c)
		return g.name(t) + "{" + element + "}", err
	case *types.Map:
		key, keyErr := g.value(u.Key(), "key", c)
		element, err := g.value(u.Elem(), "value", c)
		return g.name(t) + "{" + key + ": " + element + "}", cmp.Or(keyErr, err)
	case *types.Signature:
		if function := g.callback(u, name); function != "" && !hidden.MatchString(u.String()) {
			return function, nil
		}
	case *types.Chan:
		// A channel that the callee may send on needs a reader, which a draft cannot guess.
		if element, err := g.value(u.Elem(), "value", c); err == nil && u.Dir() == types.RecvOnly {
			return fmt.Sprintf("func() %s {\nc := make(chan %s, 1)\nc <- %s\nclose(c)\nreturn c\n}()", g.name(t), g.name(u.Elem()), element), nil
		}
	case *types.Pointer, *types.Struct:
		if _, is := elementOf(t).(*types.Basic); is {
			element, err := g.value(elementOf(t), name, c)
			return "new(" + element + ")", err
		} else if literal := g.structure(t, c); literal != "" {
			return literal, nil
		}
	}
	return "", gap
}

func (g *generator) basic(t types.Type, name, text string, c choice) string {
	var constants []string
	if named, is := types.Unalias(t).(*types.Named); is {
		scope := named.Obj().Pkg().Scope()
		for _, candidate := range scope.Names() {
			if constant, is := scope.Lookup(candidate).(*types.Const); is && constant.Exported() && types.Identical(constant.Type(), t) {
				constants = append(constants, g.qualify(constant.Pkg())+"."+candidate)
			}
		}
	}
	kind := "int"
	switch info := t.Underlying().(*types.Basic).Info(); {
	case len(constants) > 0:
		return c.oneOf(name, constants...)
	case info&types.IsString != 0:
		kind = "string"
	case info&types.IsBoolean != 0:
		kind, text = "bool", c.oneOf(name, "false", "true")
	case c == drawn:
		text = fmt.Sprintf("d.Int(%q, 1, 8)", name)
	default:
		text = c.oneOf(name, "4", "1", "64")
	}
	if t.String() == kind {
		return text
	}
	return g.name(t) + "(" + text + ")"
}

// callback returns a function that succeeds, or "" if it cannot make a sound result.
func (g *generator) callback(s *types.Signature, name string) string {
	if namesOrder.MatchString(name) && s.Params().Len() == 2 && s.Results().Len() == 1 { // a constant is no order
		element, is := s.Params().At(0).Type().Underlying().(*types.Basic)
		order := map[string]string{"bool": "cmp.Less", "int": "cmp.Compare"}[s.Results().At(0).Type().String()]
		if !is || element.Info()&types.IsOrdered == 0 || order == "" || !types.Identical(s.Params().At(0).Type(), s.Params().At(1).Type()) {
			return ""
		}
		return order + "[" + g.name(s.Params().At(0).Type()) + "]"
	}
	var parameters, results, values []string
	for i := range s.Params().Len() {
		if name := g.name(s.Params().At(i).Type()); s.Variadic() && i == s.Params().Len()-1 {
			parameters = append(parameters, "..."+name[len("[]"):])
		} else {
			parameters = append(parameters, name)
		}
	}
	for result := range s.Results().Variables() {
		value, err := g.value(result.Type(), "result", fixed)
		if result.Type().String() == "error" {
			value = "nil"
		} else if value == "false" { // which would end an iteration
			value = "true"
		} else if err != nil && isReference(result.Type()) {
			return ""
		} else if err != nil {
			value = "*new(" + g.name(result.Type()) + ")"
		}
		results, values = append(results, g.name(result.Type())), append(values, value)
	}
	if len(results) == 0 {
		return "func(" + strings.Join(parameters, ", ") + ") {}"
	}
	return fmt.Sprintf("func(%s) (%s) { return %s }", strings.Join(parameters, ", "), strings.Join(results, ", "), strings.Join(values, ", "))
}

// structure returns the package's default for a struct, or else a literal. It returns "" for one
// that only the package can fill in.
func (g *generator) structure(t types.Type, c choice) string {
	for _, f := range g.functionsBeside(t) {
		if strings.Contains(f.name, "Default") && f.Results().Len() == 1 && types.Identical(f.Results().At(0).Type(), t) {
			if call, err := g.call(f.name, f.Signature, c); err == nil {
				return call
			}
		}
	}
	fields, is := elementOf(t).Underlying().(*types.Struct)
	if !is || slices.ContainsFunc(slices.Collect(fields.Fields()), func(f *types.Var) bool { return !f.Exported() }) {
		return ""
	}
	return g.literal(t, fields, c)
}

// literal sets the exported fields of a struct, or of the one that t points to.
func (g *generator) literal(t types.Type, fields *types.Struct, c choice) string {
	literal := strings.Replace("^"+g.name(t), "^*", "^&", 1)[1:] + "{\n"
	for field := range fields.Fields() {
		// The zero value is the default for what is no number, switch or callback, and it keeps a
		// lower bound below the upper one.
		_, isBasic := field.Type().Underlying().(*types.Basic)
		_, isFunction := field.Type().Underlying().(*types.Signature)
		switch value, err := g.value(field.Type(), field.Name(), c); {
		case !field.Exported() || strings.HasPrefix(field.Name(), "Min"):
		case err == nil && (c == drawn || isBasic || isFunction):
			literal += field.Name() + ": " + value + ",\n"
		case isDatabase(field.Type()):
			literal += "// TODO: set " + field.Name() + ", with a client of a simulated server.\n"
			g.databases = append(g.databases, fmt.Sprintf("%s.%s, of type %s",
				types.TypeString(elementOf(t), (*types.Package).Name), field.Name(), types.TypeString(field.Type(), (*types.Package).Name)))
		case isFunction:
			literal += "// TODO: set " + field.Name() + ", unless it is optional.\n"
		}
	}
	return literal + "}"
}
