package rewrite

import (
	"fmt"
	"go/ast"
	"go/token"
	"slices"
	"strings"
)

// function is a mutated function.
type function struct {
	declaration *ast.FuncDecl
	variants    []variant
}

// variant is a copy of the function with one mutation applied.
type variant struct {
	number int // of the mutation; 0 is none
	edits  []Edit
}

// file is a mutated source file.
type file struct {
	path      string // slash-separated, from the module's root
	source    string
	positions *token.File
	tree      *ast.File
	functions []*function // in the order of their first edits
}

func (f *file) at(position token.Pos) int { return f.positions.Offset(position) }

// add assigns an edit to the function that contains it.
func (f *file) add(number int, edit Edit) error {
	for _, declaration := range f.tree.Decls {
		d, ok := declaration.(*ast.FuncDecl)
		if !ok || d.Body == nil || edit.Start <= f.at(d.Body.Lbrace) || edit.End > f.at(d.Body.Rbrace) {
			continue
		}
		if Recovers(d.Body) {
			return fmt.Errorf("%s calls recover itself, which does nothing in a function that another one calls for it", d.Name.Name)
		}
		f.function(d).add(number, edit)
		return nil
	}
	return fmt.Errorf("%s:%d is not in the body of a function", f.path, f.positions.Line(f.positions.Pos(edit.Start)))
}

func (f *file) function(d *ast.FuncDecl) *function {
	for _, known := range f.functions {
		if known.declaration == d {
			return known
		}
	}
	added := &function{declaration: d}
	f.functions = append(f.functions, added)
	return added
}

func (f *function) add(number int, edit Edit) {
	last := len(f.variants) - 1
	if last < 0 || f.variants[last].number != number {
		f.variants = append(f.variants, variant{number: number})
		last++
	}
	f.variants[last].edits = append(f.variants[last].edits, edit)
}

// Recovers reports whether the function calls recover directly, outside any function literal.
func Recovers(body *ast.BlockStmt) (found bool) {
	ast.Inspect(body, func(node ast.Node) bool {
		if call, ok := node.(*ast.CallExpr); ok {
			name, ok := call.Fun.(*ast.Ident)
			found = found || ok && name.Name == "recover"
		}
		_, literal := node.(*ast.FuncLit)
		return !literal
	})
	return found
}

// mutated returns the file's text with all variants of its functions.
func (f *file) mutated() (string, error) {
	var edits []Edit
	var variants strings.Builder
	for _, function := range f.functions {
		d := function.declaration
		c := caller{file: f}
		call := c.call(d)
		edits = append(edits, c.naming...)
		var choice strings.Builder
		fmt.Fprintf(&choice, " switch %s {", activeVariable)
		for _, v := range function.variants {
			text, err := f.variant(d, v)
			if err != nil {
				return "", err
			}
			variants.WriteString(text)
			fmt.Fprintf(&choice, " case %d: %s;", v.number, fmt.Sprintf(call, v.number))
		}
		choice.WriteString(" };")
		begin := f.at(d.Body.Lbrace) + 1
		edits = append(edits, Edit{Start: begin, End: begin, Text: choice.String()})
	}
	text, err := splice(f.source, 0, len(f.source), edits)
	return text + variants.String(), err
}

// variant returns the declaration of a variant. Its //line directive makes compiler errors name the
// mutation and the original line.
func (f *file) variant(d *ast.FuncDecl, v variant) (string, error) {
	name := Edit{Start: f.at(d.Name.Pos()), End: f.at(d.Name.End()), Text: fmt.Sprintf(variantName, v.number) + d.Name.Name}
	text, err := splice(f.source, f.at(d.Type.Func), f.at(d.End()), append([]Edit{name}, v.edits...))
	return fmt.Sprintf("\n//line /%s/%d/%s:%d\n%s\n", marker, v.number, f.path, f.positions.Line(d.Type.Func), text), err
}

// variantName is the prefix of a variant's name.
const variantName = "mutation%d_"

// caller writes the call that forwards from a function to its variant. It names unnamed parameters
// and receivers.
type caller struct {
	*file
	naming []Edit
}

func (c *caller) invent(start, end token.Pos, space string) string {
	name := fmt.Sprintf("unnamed%d", len(c.naming))
	c.naming = append(c.naming, Edit{Start: c.at(start), End: c.at(end), Text: name + space})
	return name
}

func (c *caller) names(fields *ast.FieldList) (names []string) {
	for _, field := range fields.List {
		if len(field.Names) == 0 {
			names = append(names, c.invent(field.Type.Pos(), field.Type.Pos(), " "))
		}
		for _, name := range field.Names {
			if name.Name == "_" {
				names = append(names, c.invent(name.Pos(), name.End(), ""))
			} else {
				names = append(names, name.Name)
			}
		}
		if _, variadic := field.Type.(*ast.Ellipsis); variadic {
			names[len(names)-1] += "..."
		}
	}
	return names
}

// call returns the statement as a format, with a verb for the variant's number.
func (c *caller) call(d *ast.FuncDecl) string {
	call := variantName + d.Name.Name
	if d.Recv != nil {
		call = c.names(d.Recv)[0] + "." + call
	}
	if d.Type.TypeParams != nil {
		call += "[" + strings.Join(c.names(d.Type.TypeParams), ", ") + "]"
	}
	call += "(" + strings.Join(c.names(d.Type.Params), ", ") + ")"
	if d.Type.Results == nil {
		return call + "; return"
	}
	return "return " + call
}

// splice applies the edits to text[from:to].
func splice(text string, from, to int, edits []Edit) (string, error) {
	edits = slices.Clone(edits)
	slices.SortStableFunc(edits, func(a, b Edit) int { return a.Start - b.Start })
	var b strings.Builder
	for _, edit := range edits {
		if edit.Start < from {
			return "", fmt.Errorf("two edits of one mutation overlap: %q", edit.Text)
		}
		b.WriteString(text[from:edit.Start])
		b.WriteString(edit.Text)
		from = edit.End
	}
	b.WriteString(text[from:to])
	return b.String(), nil
}
