package rules

// This file keeps the integration tests out of plain go test. It sees only direct calls, and
// ".ci/long plain" finds the others by running the tests without those programs.

import (
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"io/fs"
	"os"
	"path"
	"regexp"
	"strings"
	"testing"
)

// integrationTag marks the tests that need the deterministic runtime, the go command or a server.
const integrationTag = "fencepost_integration"

var integrationCall = regexp.MustCompile(`^(` + strings.Join([]string{
	`(simtest|connect)\.(Main|Setup)\(`,
	`twins\.(Check|Fails|Passes|Needs|NeedRuntime|Postgres|Redis)\(`,
	`exec\.Command(Context)?\(([^,]*, )?"(go|npm|node)"`,
	`(packages\.Load|planting\.Build|overlay\.(Test|Compile|Rebuild))\(`,
	`(testserver\.\w+|(simpostgres|simmysql|localmongo)\.Start|(postgres|external)\.Installed)\(`,
}, "|") + `)`)

func TestIntegrationTestsHaveTheirBuildTag(t *testing.T) {
	repository := os.DirFS("../../..")
	checked := 0
	err := fs.WalkDir(repository, ".", func(file string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && (entry.Name() == "testdata" || isNestedModule(repository, file)):
			return fs.SkipDir
		case path.Ext(file) != ".go":
			return nil
		}
		source, err := fs.ReadFile(repository, file)
		if err != nil {
			return err
		}
		checked++
		for _, problem := range tierProblems(t, file, source) {
			t.Errorf("%s: %s", file, problem)
		}
		return nil
	})
	if err != nil || checked < 1000 {
		t.Fatalf("checked %d files: %v", checked, err)
	}
}

func TestFilesInTheWrongTierAreReported(t *testing.T) {
	const tagged = "//go:build " + integrationTag
	for _, c := range []struct{ file, constraint, source, want string }{
		{"a_test.go", "", `func TestMain(m *M) { simtest.Main(m) }`, "simtest.Main needs"},
		{"a_test.go", tagged, `func TestMain(m *M) { simtest.Main(m) }`, ""},
		{"a_test.go", "", `func list() { exec.CommandContext(t.Context(), "go", "list") }`, "exec.CommandContext needs"},
		{"a_test.go", "", `var start = func() { testserver.Redis(t) }`, "testserver.Redis needs"},
		{"a_test.go", "", `const program = "simtest.Main(m)"`, ""},
		{"a.go", "", `func list() { exec.Command("go", "list") }`, ""},
		{"a.go", tagged, "", "only a test file"},
		{"a_test.go", "//go:build !" + integrationTag, "", "only a test file"},
	} {
		got := strings.Join(tierProblems(t, c.file, []byte(c.constraint+"\n\npackage a\n"+c.source)), "\n")
		if !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func tierProblems(t *testing.T, file string, source []byte) (problems []string) {
	isTest := strings.HasSuffix(file, "_test.go")
	isPlain := linuxBuilds(file, source)
	// A reader finds the tag at that position, and no user's build may depend on it.
	mayDependOnTag := isTest && strings.HasPrefix(string(source), "//go:build "+integrationTag)
	if isPlain != linuxBuilds(file, source, integrationTag) && !mayDependOnTag {
		return []string{"only a test file may have the tag " + integrationTag + ", at the start of its first line"}
	}
	if !isTest || !isPlain {
		return nil
	}
	parsed, err := parser.ParseFile(token.NewFileSet(), file, source, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	ast.Inspect(parsed, func(node ast.Node) bool {
		switch node := node.(type) {
		case *ast.FuncDecl:
			return !strings.HasPrefix(node.Name.Name, "Example") // most examples are only compiled
		case *ast.CallExpr:
			if integrationCall.MatchString(types.ExprString(node)) {
				problems = append(problems, types.ExprString(node.Fun)+" needs the line //go:build "+integrationTag)
				return false
			}
		}
		return true
	})
	return problems
}

func isNestedModule(repository fs.FS, folder string) bool {
	_, err := fs.Stat(repository, path.Join(folder, "go.mod"))
	return err == nil && folder != "."
}

func linuxBuilds(file string, text []byte, tags ...string) bool {
	linux := build.Default
	linux.GOOS, linux.GOARCH, linux.BuildTags = "linux", "amd64", tags
	linux.OpenFile = func(string) (io.ReadCloser, error) { return io.NopCloser(strings.NewReader(string(text))), nil }
	matches, err := linux.MatchFile(path.Split(file))
	return matches && err == nil
}
