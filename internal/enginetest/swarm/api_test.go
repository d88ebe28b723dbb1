package swarm_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/enginetest/calls"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// notDrawn has the reason for each part of the API that nothing draws.
var notDrawn = map[string]string{
	"engine.StuckError.Error":          "it only formats the error of Health",
	"engine.Options.Store":             "the simulation supplies it",
	"engine.Options.Host":              "the simulation supplies it",
	"engine.Options.OnError":           "the simulation supplies it, and I18 judges what it gets",
	"engine.Options.Logger":            "it only observes; the tests of package engine read the log",
	"engine.Options.Meter":             "it only observes; package telemetrytest checks the metrics",
	"engine.Options.Tracer":            "it only observes; package telemetrytest checks the spans and their headers",
	"engine.ScheduleOptions.Location":  "it moves ticks by hours; the tests of package engine cross changes of the clock",
	"engine.BlockedError.Error":        "it only formats its fields",
	"engine.ConfigurationError.Error":  "it only formats its fields",
	"engine.ConfigurationError.Unwrap": "errors.Is calls it for each refusal",
	"engine.IndexError.Error":          "it only formats its fields",
	"engine.IndexError.Unwrap":         "it only returns its fields",
	"engine.KeyReusedError.Error":      "it only formats its fields",
	"engine.KeyReusedError.Unwrap":     "errors.Is calls it for each reused key",
	"engine.UndiscoveredError.Error":   "it only formats its fields",
	"operate.Client.Event":             "it reads one document by its ID; the console's tests look an event up",
	"operate.Client.Event(eventID)":    "the same",
	"operate.Filter.ErrorKey":          "it narrows a page after the query; the console's tests act on errors that share text",
	"operate.Filter.OrderingKey":       "it adds one equality to a query; the tests of package operate list a key in each state",
	"operate.Filter.OrderingKeys":      "the same for several keys; the tests of the console and the command act on them",
	"operate.Client.Standstill":        "it returns what Overview and Health read; the console's tests stop a replica",
	"operate.Request.Revision":         "it needs a second operator; the tests of package operate put one before each write",
	"operate.Options.Store":            "the simulation supplies it",
	"operate.Options.Host":             "the simulation supplies it",
	"operate.States":                   "it returns a constant list; each state is a value of the call list",
	"operate.TopicStatus.Blocked":      "it only reads its fields, for display",
}

// apiOf lists a package's exported functions and methods, their arguments, and the fields of the
// structs among those. Contexts and engines are no choices, and a struct stands for its fields.
func apiOf(t *testing.T, folder string) (names []string) {
	var functions []*ast.FuncDecl
	structs := map[string]*ast.StructType{}
	for _, file := range parseFolder(t, folder) {
		ast.Inspect(file, func(node ast.Node) bool {
			switch node := node.(type) {
			case *ast.FuncDecl:
				functions = append(functions, node)
			case *ast.TypeSpec:
				structs[node.Name.Name], _ = node.Type.(*ast.StructType)
			}
			return true
		})
	}
	prefix := filepath.Base(folder) + "."
	var addFields func(typeName string)
	addFields = func(typeName string) {
		for _, field := range structs[typeName].Fields.List {
			inner := nameOfType(field.Type)
			if len(field.Names) == 0 {
				names = append(names, prefix+typeName+"."+inner)
			}
			for _, name := range field.Names {
				if name.IsExported() {
					names = append(names, prefix+typeName+"."+name.Name)
				}
			}
			if structs[inner] != nil {
				addFields(inner)
			}
		}
	}
	for _, function := range functions {
		name := function.Name.Name
		if function.Recv != nil {
			name = nameOfType(function.Recv.List[0].Type) + "." + name
		}
		if !function.Name.IsExported() || !ast.IsExported(name) {
			continue
		}
		names = append(names, prefix+name)
		for _, argument := range function.Type.Params.List {
			typeName := nameOfType(argument.Type)
			if typeName == "context.Context" || typeName == "Engine" {
				continue
			}
			if structs[typeName] != nil {
				addFields(typeName)
			}
			if structs[typeName] == nil || types.ExprString(argument.Type) != typeName {
				for _, one := range argument.Names {
					names = append(names, prefix+name+"("+one.Name+")")
				}
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// nameOfType drops pointers, slices and type arguments.
func nameOfType(expr ast.Expr) string {
	name, _, _ := strings.Cut(strings.TrimLeft(types.ExprString(expr), "*[]."), "[")
	return name
}

func sourcesOf(t *testing.T, folder string) []string {
	paths, err := filepath.Glob(filepath.Join(folder, "*.go"))
	if err != nil || len(paths) == 0 {
		t.Fatalf("no source in %s: %v", folder, err)
	}
	return slices.DeleteFunc(paths, func(path string) bool { return strings.HasSuffix(path, "_test.go") })
}

func parseFolder(t *testing.T, folder string) (files []*ast.File) {
	for _, path := range sourcesOf(t, folder) {
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, file)
	}
	return files
}

// drawnNames returns what the catalogue says that it draws.
func drawnNames() map[string]bool {
	drawn := map[string]bool{}
	for _, kind := range calls.Kinds {
		claims := kind.Uses
		for _, param := range kind.Params {
			claims += " " + param.Draws
		}
		for name := range strings.FieldsSeq(claims) {
			drawn[name] = true
		}
	}
	return drawn
}

// The generator must set each option, since only there does it meet the others. A call may instead
// be in the catalogue of generated calls, which also has the wrong uses.
func TestTheWholeAPIIsDrawnOrExcused(t *testing.T) {
	api, drawn := slices.Concat(apiOf(t, "../../../engine"), apiOf(t, "../../../engine/operate")), drawnNames()
	maps.DeleteFunc(drawn, func(name string, _ bool) bool { return isOption(name) })
	for _, c := range cases()[:500] {
		addSetFields(drawn, reflect.ValueOf(c.Workload.Fleet))
		if c.Workload.Prefix != "" { // which all processes share
			drawn["engine.Options.CollectionPrefix"] = true
		}
		if slices.ContainsFunc(c.Workload.Fleet, func(p scenarios.Process) bool { return len(p.Jobs) > 0 }) {
			drawn["engine.Topic.Schedule"], drawn["engine.Topic.Schedule(data)"] = true, true
		}
		for _, p := range c.Workload.Fleet {
			if slices.ContainsFunc(p.Steps, func(s scenarios.Step) bool { return s.IfItFails }) {
				drawn["operate.Request.IfItFails"] = true
			}
		}
	}
	for _, name := range api {
		switch excused := notDrawn[name] != ""; {
		case drawn[name] && excused:
			t.Errorf("%s is drawn, so remove its excuse", name)
		case !drawn[name] && !excused && isOption(name):
			t.Errorf("%s is never drawn: give it a line in options.go", name)
		case !drawn[name] && !excused:
			t.Errorf("%s is never drawn: add it to the generator or to calls/catalogue.go, or give the reason in notDrawn", name)
		}
	}
	for _, name := range slices.Concat(slices.Sorted(maps.Keys(drawn)), slices.Sorted(maps.Keys(notDrawn))) {
		if !slices.Contains(api, name) {
			t.Errorf("%s is listed, but is not in the API", name)
		}
	}
}

var isOption = regexp.MustCompile(`^engine\.\w*Options\.`).MatchString

// addSetFields adds the names of the engine's options that are set anywhere in a value.
func addSetFields(names map[string]bool, value reflect.Value) {
	switch value.Kind() {
	case reflect.Slice:
		for _, element := range value.Seq2() {
			addSetFields(names, element)
		}
	case reflect.Struct:
		for field, inner := range value.Fields() {
			if name := value.Type().String() + "." + field.Name; isOption(name) && !inner.IsZero() {
				names[name] = true
			}
			addSetFields(names, inner)
		}
	}
}

// A name in the catalogue is only a claim. The code must also use the name, and read the parameter.
func TestGeneratedCallsUseWhatTheirCatalogueNames(t *testing.T) {
	var code strings.Builder
	for _, path := range sourcesOf(t, "../calls") {
		source, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if filepath.Base(path) != "catalogue.go" {
			code.Write(source)
		}
	}
	used := map[string]bool{} // selectors, and the keys of literals
	for _, word := range regexp.MustCompile(`\.\w+|\w+:`).FindAllString(code.String(), -1) {
		used[strings.Trim(word, ".:")] = true
	}
	for _, name := range slices.Sorted(maps.Keys(drawnNames())) {
		function, _, _ := strings.Cut(name, "(")
		last := function[strings.LastIndex(function, ".")+1:]
		if name == "engine.Engine.Close" {
			last = "CloseWithin" // of the simulated process, which journals the call for I13
		}
		if !used[last] {
			t.Errorf("package calls does not use %s", name)
		}
	}
	for _, kind := range calls.Kinds {
		for _, param := range kind.Params {
			if !strings.Contains(code.String(), `("`+param.Name+`")`) {
				t.Errorf("package calls does not read %s of %s", param.Name, kind.Name)
			}
		}
	}
}
