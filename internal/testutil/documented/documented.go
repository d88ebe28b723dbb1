// Package documented compares options with what their comments say.
package documented

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"
)

// Defaults takes options whose defaults are filled in, of the package in whose folder the test
// runs. It fails if a field has another value than the default that its comment names, or if not as
// many comments name one as expected.
func Defaults(t *testing.T, filled any, expected int) {
	t.Helper()
	value, named := reflect.ValueOf(filled), 0
	for _, field := range fields(t, value.Type().Name()) {
		said := byDefault.FindStringSubmatch(strings.Join(strings.Fields(field.Doc.Text()), " "))
		if said == nil {
			continue
		}
		named++
		for _, name := range field.Names {
			if got := value.FieldByName(name.Name); !means(said[1], said[2], said[3], got) {
				t.Errorf("%s.%s is %v by default, and its comment says %q", value.Type(), name, got, said[0])
			}
		}
	}
	if named != expected {
		t.Errorf("the comments of %s name %d defaults, want %d", value.Type(), named, expected)
	}
}

// byDefault finds a text, or a number and its unit.
var byDefault = regexp.MustCompile(`Default (?:"(.*?)"|(\d+(?:[.,]\d+)*)(?: (ms|s|minutes|h|days|KiB|MiB)\b)?)`)

var units = map[string]float64{
	"": 1, "ms": float64(time.Millisecond), "s": float64(time.Second), "minutes": float64(time.Minute),
	"h": float64(time.Hour), "days": float64(24 * time.Hour), "KiB": 1 << 10, "MiB": 1 << 20,
}

func means(text, number, unit string, value reflect.Value) bool {
	if number == "" {
		return value.String() == text
	}
	want, err := strconv.ParseFloat(strings.ReplaceAll(number, ",", ""), 64)
	want *= units[unit]
	return err == nil && (value.CanInt() && float64(value.Int()) == want || value.CanFloat() && value.Float() == want)
}

func fields(t *testing.T, name string) (found []*ast.Field) {
	t.Helper()
	files, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		parsed, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		ast.Inspect(parsed, func(node ast.Node) bool {
			if spec, is := node.(*ast.TypeSpec); is && spec.Name.Name == name {
				if options, is := spec.Type.(*ast.StructType); is {
					found = options.Fields.List
				}
			}
			return found == nil
		})
	}
	return found
}
