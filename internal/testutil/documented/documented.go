// Package documented checks documentation against the code: the defaults in doc comments, and the
// programs and output that the manual shows.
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

// Defaults takes an options struct of the package under test, with its defaults filled in. It fails
// if a field differs from the default that its comment states, or if the number of comments that
// state one differs from expected.
func Defaults(t *testing.T, filled any, expected int) {
	t.Helper()
	value, named := reflect.ValueOf(filled), 0
	for _, field := range fields(t, value.Type().Name()) {
		match := defaultPattern.FindStringSubmatch(strings.Join(strings.Fields(field.Doc.Text()), " "))
		if match == nil {
			continue
		}
		named++
		for _, name := range field.Names {
			if got := value.FieldByName(name.Name); !matches(match[1], match[2], match[3], got) {
				t.Errorf("%s.%s is %v by default, and its comment says %q", value.Type(), name, got, match[0])
			}
		}
	}
	if named != expected {
		t.Errorf("the comments of %s name %d defaults, want %d", value.Type(), named, expected)
	}
}

// defaultPattern matches a quoted string, or a number and its unit.
var defaultPattern = regexp.MustCompile(`Default (?:"(.*?)"|(\d+(?:[.,]\d+)*)(?: (ms|s|minutes|h|days|KiB|MiB)\b)?)`)

var units = map[string]float64{
	"": 1, "ms": float64(time.Millisecond), "s": float64(time.Second), "minutes": float64(time.Minute),
	"h": float64(time.Hour), "days": float64(24 * time.Hour), "KiB": 1 << 10, "MiB": 1 << 20,
}

func matches(text, number, unit string, value reflect.Value) bool {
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
