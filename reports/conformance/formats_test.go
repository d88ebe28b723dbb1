package conformance

import (
	"bytes"
	"encoding/csv"
	"go/constant"
	"go/types"
	"html"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/joshdk/go-junit"
	"github.com/owenrumney/go-sarif/v3/pkg/report/v210/sarif"
	"github.com/xeipuuv/gojsonschema"
	"github.com/yuin/goldmark"
	"github.com/yuin/goldmark/ast"
	"github.com/yuin/goldmark/extension"
	extended "github.com/yuin/goldmark/extension/ast"
	"github.com/yuin/goldmark/text"
	"golang.org/x/tools/go/packages"

	"github.com/fencepost-sim/fencepost/properties"
	"github.com/fencepost-sim/fencepost/reports"
	"github.com/fencepost-sim/fencepost/reports/internal/sample"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// sampleResults returns one result of each sort: passed, violated, and those that a gate produces,
// with characters that the formats must escape.
func sampleResults(t *testing.T) []reports.Result {
	t.Helper()
	violated, bug := sample.Mutant(t, "success-without-token")
	return []reports.Result{
		reports.Checked(sample.Run(t, "crash-after-history-error"), scenarios.Bug{}),
		reports.Checked(violated, bug),
		{Kind: "go test", Name: "./...", Took: 1500 * time.Millisecond, Checks: []reports.Check{{
			Name: "TestA|B", Violations: []reports.Violation{{What: "got <a> & \"b\"\n\x00 | c, want ``` \u2028"}, {What: "again"}},
		}}},
		{Kind: "chaos", Name: "storm", Checks: []reports.Check{{Name: "recovery in time"}}},
		{Kind: "go test", Name: "./mongodb", Skipped: "FENCEPOST_MONGODB_URI is not set"},
		{Kind: "lint", Name: "vet"},
	}
}

func written(t *testing.T, format func(*bytes.Buffer) error) []byte {
	t.Helper()
	var out bytes.Buffer
	if err := format(&out); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

// formatted writes the results in the format of a file.
func formatted(t *testing.T, file string, results []reports.Result) []byte {
	t.Helper()
	format := reports.Formats[slices.IndexFunc(reports.Formats, func(f reports.Format) bool { return f.File == file })]
	return written(t, func(out *bytes.Buffer) error { return format.Write(out, results) })
}

func TestJUnitParses(t *testing.T) {
	results := sampleResults(t)
	suites, err := junit.Ingest(formatted(t, "junit.xml", results))
	if err != nil || len(suites) != len(results) {
		t.Fatalf("%d suites, %v", len(suites), err)
	}
	failed := func(i int) (names []string) {
		for _, test := range suites[i].Tests {
			if test.Status == junit.StatusFailed {
				names = append(names, test.Name)
			}
		}
		return names
	}
	if len(suites[0].Tests) != len(properties.All)+1 || len(failed(0)) != 0 {
		t.Errorf("a run that holds: %d tests, failed: %q", len(suites[0].Tests), failed(0))
	}
	if names := failed(1); !slices.Contains(names, "I3 fencing") {
		t.Errorf("failed: %q; want I3", names)
	}
	if tests := suites[2].Tests; !slices.Equal(failed(2), []string{"TestA|B"}) ||
		!strings.Contains(tests[0].Message, "<a> & \"b\"") || suites[2].Totals.Duration != 1500*time.Millisecond {
		t.Errorf("a go test: %+v", suites[2])
	}
	if test := suites[4].Tests[0]; test.Status != junit.StatusSkipped || !strings.Contains(test.Message, "not set") {
		t.Errorf("a skipped one: %+v", test)
	}
	if test := suites[5].Tests[0]; test.Status != junit.StatusPassed {
		t.Errorf("one without checks: %+v", test)
	}
}

// officialSARIF returns the OASIS schema, which go-sarif ships in an unexported constant.
func officialSARIF(t *testing.T) string {
	t.Helper()
	loaded, err := packages.Load(&packages.Config{
		Mode: packages.NeedTypes | packages.NeedSyntax | packages.NeedFiles | packages.NeedName | packages.NeedImports,
	}, "github.com/owenrumney/go-sarif/v3/pkg/report/v210/sarif")
	if err != nil || len(loaded) != 1 || len(loaded[0].Errors) > 0 {
		t.Fatal(loaded, err)
	}
	return constant.StringVal(loaded[0].Types.Scope().Lookup("schema").(*types.Const).Val())
}

func TestSARIFIsValidAndPointsAtTheSource(t *testing.T) {
	text := formatted(t, "results.sarif", sampleResults(t))
	validation, err := gojsonschema.Validate(gojsonschema.NewStringLoader(officialSARIF(t)), gojsonschema.NewBytesLoader(text))
	if err != nil || !validation.Valid() {
		t.Fatalf("%v, %v", validation, err)
	}
	log, err := sarif.FromBytes(text)
	if err != nil {
		t.Fatal(err)
	}
	at := slices.IndexFunc(log.Runs[0].Results, func(r *sarif.Result) bool { return *r.RuleID == "I3" })
	if at < 0 {
		t.Fatalf("no violation of I3 in\n%s", text)
	}
	if flow := log.Runs[0].Results[at].CodeFlows[0].ThreadFlows[0].Locations; len(flow) < 5 ||
		!strings.Contains(*flow[3].Location.Message.Text, "FAULT: unlock") {
		t.Errorf("the path has %d steps", len(flow))
	}
	location := log.Runs[0].Results[at].Locations[0].PhysicalLocation
	source, err := os.ReadFile(filepath.Join("../..", *location.ArtifactLocation.URI))
	if err != nil {
		t.Fatal(err)
	}
	if line := strings.Split(string(source), "\n")[*location.Region.StartLine-1]; !strings.Contains(line, ".Run(") {
		t.Errorf("%s:%d is %q, which issues no command", *location.ArtifactLocation.URI, *location.Region.StartLine, line)
	}
}

// fill sets every exported field, so that the schema has to know it.
func fill(v reflect.Value) {
	switch {
	case !v.CanSet():
	case v.Kind() == reflect.String:
		v.SetString("text")
	case v.Kind() == reflect.Bool:
		v.SetBool(true)
	case v.CanInt():
		v.SetInt(1)
	case v.CanUint():
		v.SetUint(1)
	case v.Kind() == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem())
	case v.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(v.Index(0))
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			fill(v.Field(i))
		}
	}
}

func TestJSONMatchesSchema(t *testing.T) {
	var full, note reports.Result
	fill(reflect.ValueOf(&full).Elem())
	full.Checks[0].Exercise.Status = "held"
	note, full.OnlyNote = full, false
	schema, err := os.ReadFile("../../docs/results.schema.json")
	if err != nil {
		t.Fatal(err)
	}
	// A user's copy must take the fields of later releases, but ours must describe every field.
	schema = bytes.ReplaceAll(schema, []byte(`"properties":`), []byte(`"additionalProperties": false, "properties":`))
	text := formatted(t, "results.json", append(sampleResults(t), full, note))
	validation, err := gojsonschema.Validate(gojsonschema.NewBytesLoader(schema), gojsonschema.NewBytesLoader(text))
	if err != nil || !validation.Valid() {
		t.Fatalf("%v, %v", validation.Errors(), err)
	}
	for _, wrong := range []string{
		`{"version": 2, "totals": {}, "results": []}`, strings.Replace(string(text), `"violated"`, `"fine"`, 2),
	} {
		validation, err := gojsonschema.Validate(gojsonschema.NewBytesLoader(schema), gojsonschema.NewStringLoader(wrong))
		if err != nil || validation.Valid() {
			t.Errorf("the schema takes %.80s: %v", wrong, err)
		}
	}
}

func TestCSVHasALineForEachCheckAndViolation(t *testing.T) {
	rows, err := csv.NewReader(bytes.NewReader(formatted(t, "results.csv", sampleResults(t)))).ReadAll()
	if err != nil {
		t.Fatal(err)
	}
	status := map[string]int{}
	for _, row := range rows[1:] {
		status[row[0]+" "+row[5]]++
	}
	if status["scenario holds"] != len(properties.All)+1 || status["run violated"] == 0 ||
		status["go test violated"] != 2 || status["go test skipped"] != 1 || status["lint holds"] != 1 {
		t.Errorf("%v", status)
	}
}

func TestMarkdownIsATableWithStories(t *testing.T) {
	results := sampleResults(t)
	source := formatted(t, "summary.md", results)
	rows, stories := 0, 0
	document := goldmark.New(goldmark.WithExtensions(extension.GFM)).Parser().Parse(text.NewReader(source))
	err := ast.Walk(document, func(node ast.Node, enters bool) (ast.WalkStatus, error) {
		switch {
		case enters && node.Kind() == extended.KindTableRow:
			if rows++; node.ChildCount() != 4 {
				t.Errorf("a row has %d cells", node.ChildCount())
			}
		case enters && node.Kind() == ast.KindFencedCodeBlock:
			stories++
		}
		return ast.WalkContinue, nil
	})
	if err != nil || rows != len(results) || stories < 2 {
		t.Errorf("%d rows, %d stories, %v in\n%s", rows, stories, err, source)
	}
	if !strings.HasPrefix(string(source), "## Fencepost: ❌ 2 of 6 violated, 1 skipped\n") {
		t.Errorf("it begins with %.80s", source)
	}
}

func TestMarkdownFitsGitHubLimit(t *testing.T) {
	long := reports.Result{Kind: "go test", Name: "long"}
	for range 20 {
		story := strings.Repeat("a line of a story\n", 5000)
		long.Checks = append(long.Checks, reports.Check{
			Name: "long", Violations: []reports.Violation{{What: "x", Story: story + long.Name}},
		})
		long.Name += "g"
	}
	source := formatted(t, "summary.md", []reports.Result{long})
	if len(source) > 500_000 || !strings.Contains(string(source), "16 more timelines are in `results.json`") {
		t.Errorf("%d bytes, ending with %s", len(source), source[len(source)-100:])
	}
}

func TestEveryFormatIsDeterministic(t *testing.T) {
	one, two := t.TempDir(), t.TempDir()
	for _, folder := range []string{one, two} {
		if err := reports.WriteFiles(folder, sampleResults(t)); err != nil {
			t.Fatal(err)
		}
	}
	for _, format := range reports.Formats {
		first, err := os.ReadFile(filepath.Join(one, format.File))
		if err != nil || len(first) == 0 {
			t.Fatal(format.File, err)
		}
		if second, err := os.ReadFile(filepath.Join(two, format.File)); err != nil || !bytes.Equal(first, second) {
			t.Errorf("%s differs, %v", format.File, err)
		}
	}
}

func TestUsersTextStaysText(t *testing.T) {
	const what = "=1+1 [a link](#x) *stars* _low_ `code` <br> a|b \\ &amp; ~~gone~~"
	violation := reports.Violation{What: what, Story: "````````\n# heading\n"}
	results := []reports.Result{{Name: "@all", Checks: []reports.Check{{Name: "T", Violations: []reports.Violation{violation}}}}}
	var page strings.Builder
	err := goldmark.New(goldmark.WithExtensions(extension.GFM)).Convert(formatted(t, "summary.md", results), &page)
	if err != nil || !strings.Contains(page.String(), html.EscapeString(what)) || strings.Contains(page.String(), "<h1>") {
		t.Error(&page, err)
	}
	rows, err := csv.NewReader(bytes.NewReader(formatted(t, "results.csv", results))).ReadAll()
	if err != nil || rows[1][1] != "'@all" || rows[1][8] != "'"+what {
		t.Error(rows, err)
	}
}
