package rules

// This file proves from the scripts' text that CI runs every test.

import (
	"fmt"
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
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

// jobScripts are the scripts whose commands count. The first two call the others.
var jobScripts = []string{".ci/run", ".ci/long", ".ci/common", ".ci/mongodb", ".ci/toolchain"}

func TestEveryTestRunsInSomeJob(t *testing.T) {
	problems, tests := jobProblems(t, os.DirFS("../../.."))
	for _, problem := range problems {
		t.Error(problem)
	}
	if tests < 1000 {
		t.Errorf("only %d tests were found", tests)
	}
}

func TestTestsThatNoJobRunsAreReported(t *testing.T) {
	const (
		plain    = `func TestOne(t *T) {}`
		tagged   = "//go:build " + integrationTag + "\n" + plain
		flagged  = `var all = flag.Bool("all"); func TestOne(t *T) { slow(t) }; func slow(t *T) { if !*all { t.Skip() } }`
		server   = `func TestOne(t *T) { localmongo.URI(t) }`
		slow     = `func TestOne(t *T) { long.Only(t) }`
		slowCase = `func TestOne(t *T) { t.Run("row", func(t *T) { long.Only(t) }) }`
		withC    = `func TestOne(t *T) { if os.Getenv("CGO_ENABLED") == "0" { t.Skip() } }`
	)
	for _, c := range []struct{ file, source, script, want string }{
		{"a", plain, "go test ./...", ""},
		{"a", plain, "go test -c ./a", "no job runs all of it"},
		{"a", plain, "# go test ./a", "no job runs all of it"},
		{"a", tagged, "go test ./...", "no job runs all of it"},
		{"a", tagged, "simrun test ./a", ""},
		{"a", tagged, `go test -tags fencepost_integration -run "$(tagged_tests)" $(tagged_but ./b)`, ""},
		{"a", tagged, `go test -tags fencepost_integration $(tagged_but ./a)`, "no job runs all of it"},
		{"a", plain, `go test -tags fencepost_integration -run "$(tagged_tests)" ./a`, "no job runs all of it"},
		{"a", plain, `go test -tags fencepost_integration $(tagged_but ./b)`, "no job runs all of it"},
		{"a", plain, "go test ./a -run Two", "no job runs all of it"},
		{"a", plain, "go test ./a -skip One/x", "no job runs all of it"},
		{"a", plain, "go test ./a -skip One/x\ngo test ./a -run One/x", ""},
		{"a", plain, "go test ./a -skip 'Two|One'", "no job runs all of it"},
		{"a", plain, "go test ./a -run 'Two|One'", ""},
		{"a", slow, "go test ./a", "it needs LONG_TESTS=all"},
		{"a", slow, "LONG_TESTS=all go test ./a -run Two\ngo test ./a", "it needs LONG_TESTS=all"},
		{"a", slow, "LONG_TESTS=all go test ./a", ""},
		{"a", slowCase, "go test ./a", "it needs LONG_TESTS=all"},
		{"sharded", slow, "", ""},
		{"sharded", withC, "", "it needs CGO_ENABLED=1"},
		{"sharded", withC, "CGO_ENABLED=1 go test ./sharded", ""},
		{"module", plain, "go test ./...", "no job runs all of it"},
		{"module", plain, "(cd module && A=b \"$simrun\" test ./...)", ""},
		{"a", "//go:build race\n" + plain, "go test ./a", "no job runs all of it"},
		{"a", "//go:build race\n" + plain, "go test -race ./a", ""},
		{"a", "//go:build b\n" + plain, "go test -tags c ./a", "no job runs all of it"},
		{"a", "//go:build b\n" + plain, "go test -tags b ./a", ""},
		{"a", flagged, "go test ./a", "it needs -all"},
		{"a", flagged, "go test ./a -all", ""},
		{"a", server, "go test ./a", "it needs FENCEPOST_MONGODB="},
		{"a", server, "FENCEPOST_MONGODB=local go test ./a", ""},
		{"a", `func TestOne(t *T) { if simos.Available() { t.Skip() } }`, "simrun test ./a", "it needs go test"},
		{"a", `func TestOne(t *T) { if today() { t.Skip() } }`, "go test ./a", "it needs an entry in harmlessSkips"},
		{"a", `func TestOne(t *T) { t.Skip() }`, "go test ./a", "it needs an entry in harmlessSkips"},
		{"a", `func TestOne(t *T) { if testing.Short() { } else { t.Skip() } }`, "go test ./a", "it needs an entry in harmlessSkips"},
		{"a", `func FuzzOne(f *F) { if os.Getenv("B") == "" { f.Skip() } }`, "A_B=1 go test ./a", "it needs B="},
	} {
		constraint, source, _ := strings.Cut(c.source, "\n")
		if source == "" {
			constraint, source = "", c.source
		}
		got, _ := jobProblems(t, fstest.MapFS{
			"go.mod": {}, "module/go.mod": {},
			".ci/slow-packages":   {Data: []byte("# ? stock a\n12 stock sharded\n")},
			".ci/run":             {Data: []byte(c.script)},
			c.file + "/a_test.go": {Data: []byte(constraint + "\n\npackage a\n" + source)},
		})
		if c.want == "" && len(got) > 0 || c.want != "" && (len(got) != 1 || !strings.Contains(got[0], c.want)) {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

var (
	shellComment = regexp.MustCompile(`(?m)(^|\s)#.*`)
	simrunTest   = regexp.MustCompile(`simrun"? test |cmd/simtest `)
	exportLine   = regexp.MustCompile(`(?m)^export (.*)`)
)

func jobProblems(t *testing.T, repository fs.FS) (problems []string, tests int) {
	commands := slowCommands(repository)
	callers := ""
	common, _ := fs.ReadFile(repository, ".ci/common") // a repository in a test may lack it
	for i, script := range jobScripts {
		data, _ := fs.ReadFile(repository, script) // without it, its tests are reported
		text := shellComment.ReplaceAllString(string(data), "")
		text = strings.ReplaceAll(text, "\\\n", " ")
		exports := captures(exportLine, text)
		if i < 2 {
			callers += text
			exports = append(exports, captures(exportLine, string(common))...)
		} else if text != "" && !strings.Contains(callers, script) {
			problems = append(problems, "no job calls "+script)
		}
		for _, command := range testCommands(repository, script, text) {
			command.variables = strings.Join(exports, " ") + " " + command.variables
			commands = append(commands, command)
		}
	}
	err := fs.WalkDir(repository, ".", func(folder string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.IsDir() {
			return err
		} else if folder != "." && strings.ContainsAny(entry.Name()[:1], "._") {
			return fs.SkipDir
		}
		// These are the input of other tests.
		if slices.Contains(strings.Split(folder, "/"), "testdata") || strings.HasPrefix(folder, "examples/flaky") {
			return nil
		}
		all, err := testsIn(repository, folder)
		for _, test := range all {
			if problem := test.problem(repository, commands); problem != "" {
				problems = append(problems, fmt.Sprintf("%s: %s: %s", test.file, test.name, problem))
			}
		}
		tests += len(all)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return problems, tests
}

func moduleOf(repository fs.FS, folder string) string {
	if _, err := fs.Stat(repository, path.Join(folder, "go.mod")); err == nil || folder == "." {
		return folder
	}
	return moduleOf(repository, path.Dir(folder))
}

// declaredTest is a test function, with what a command must have for it not to skip.
type declaredTest struct {
	file, name string
	source     []byte   // of its file
	needs      []string // a flag, a variable's assignment or its start, or "go test"
}

func (d declaredTest) problem(repository fs.FS, commands []testCommand) string {
	commands = slices.DeleteFunc(slices.Clone(commands), func(c testCommand) bool {
		_, compiles := c.flags["c"]
		whole, _ := matchLevels(c.flags["skip"], d.name)
		return compiles || whole || !c.includes(repository, path.Dir(d.file)) || !c.selects(d.name) ||
			!linuxBuilds(d.file, d.source, c.buildTags()...) || (c.onlyTagged && linuxBuilds(d.file, d.source))
	})
	// Two commands may divide the subtests: one skips what the other runs.
	runsAll := func(c testCommand) bool {
		whole, _ := matchLevels(c.flags["run"], d.name)
		_, skipsSome := matchLevels(c.flags["skip"], d.name)
		return (whole || c.flags["run"] == "") && (!skipsSome ||
			slices.ContainsFunc(commands, func(other testCommand) bool { return other.flags["run"] == c.flags["skip"] }))
	}
	if !slices.ContainsFunc(commands, runsAll) {
		return "no job runs all of it"
	}
	for _, need := range d.needs {
		commands = slices.DeleteFunc(commands, func(c testCommand) bool {
			_, hasFlag := c.flags[strings.TrimPrefix(need, "-")]
			isPlain := need == "go test" && !simrunTest.MatchString(c.text)
			return !hasFlag && !isPlain && !c.sets(need)
		})
		if len(commands) == 0 {
			return "it skips in every job: it needs " + need
		}
	}
	return ""
}

func (c testCommand) buildTags() []string {
	tags := strings.Split(c.flags["tags"], ",")
	if _, race := c.flags["race"]; race {
		tags = append(tags, "race")
	}
	if simrunTest.MatchString(c.text) {
		tags = append(tags, integrationTag)
	}
	return tags
}

// sets reports whether the command has the assignment. One that ends in "=" may have any value.
func (c testCommand) sets(assignment string) bool {
	name, want, _ := strings.Cut(assignment, "=")
	for _, set := range slices.Backward(strings.Fields(c.variables)) { // the last one counts
		if value, ok := strings.CutPrefix(set, name+"="); ok {
			return value == want || (want == "" && value != "''")
		}
	}
	return false
}

func (c testCommand) includes(repository fs.FS, folder string) bool {
	return !slices.Contains(c.except, folder) && slices.ContainsFunc(c.packages, func(pattern string) bool {
		root, recursive := strings.CutSuffix(pattern, "...")
		root = path.Clean(root)
		return root == folder || recursive && (root == "." || strings.HasPrefix(folder, root+"/")) &&
			moduleOf(repository, root) == moduleOf(repository, folder)
	})
}

func (c testCommand) selects(name string) bool {
	whole, some := matchLevels(c.flags["run"], name)
	return c.flags["run"] == "" || whole || some
}

// matchLevels reports whether a pattern of -run or -skip matches a whole test, or only subtests.
func matchLevels(pattern, name string) (whole, some bool) {
	for _, alternative := range alternatives(pattern) {
		first, _, deeper := strings.Cut(alternative, "/")
		if matches, _ := regexp.MatchString(first, name); matches && alternative != "" { // another test checks the syntax
			whole, some = whole || !deeper, some || deeper
		}
	}
	return whole, some
}

// testPackage has the declarations of the test files in one folder.
type testPackage struct {
	functions map[string][]*ast.FuncDecl // methods too, by their bare names
	flags     map[string]string          // by variable
}

var (
	testName     = regexp.MustCompile(`^(Test|Fuzz|Example)`)
	flagVariable = regexp.MustCompile(`(\w+) += flag\.(?:Bool|String)\("([\w-]+)"`)
)

func testsIn(repository fs.FS, folder string) (tests []declaredTest, err error) {
	p := testPackage{map[string][]*ast.FuncDecl{}, map[string]string{}}
	files, _ := fs.Glob(repository, path.Join(folder, "*_test.go")) // the pattern is valid
	for _, file := range files {
		text, err := fs.ReadFile(repository, file)
		if err != nil {
			return nil, err
		}
		parsed, err := parser.ParseFile(token.NewFileSet(), file, text, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		for _, match := range flagVariable.FindAllSubmatch(text, -1) {
			p.flags[string(match[1])] = "-" + string(match[2])
		}
		for _, declaration := range parsed.Decls {
			if function, is := declaration.(*ast.FuncDecl); is {
				name := function.Name.Name
				p.functions[name] = append(p.functions[name], function)
				if function.Recv == nil && name != "TestMain" && testName.MatchString(name) {
					tests = append(tests, declaredTest{file: file, name: name, source: text})
				}
			}
		}
	}
	for i, test := range tests {
		tests[i].needs = p.needs(test.name, map[string]bool{})
	}
	return tests, nil
}

func linuxBuilds(file string, text []byte, tags ...string) bool {
	linux := build.Default
	linux.GOOS, linux.GOARCH, linux.BuildTags = "linux", "amd64", tags
	linux.OpenFile = func(string) (io.ReadCloser, error) { return io.NopCloser(strings.NewReader(string(text))), nil }
	matches, err := linux.MatchFile(path.Split(file))
	return matches && err == nil
}

var (
	skipCall = regexp.MustCompile(`^(t|tb|f)\.Skip(f|Now)?$`)
	// realMongoDB are the helpers of other packages that skip without a server.
	realMongoDB = []string{"realmongo.URI", "localmongo.ForTest", "localmongo.URI", "testmongo.Both"}
	// harmlessSkips are conditions that do not hold in CI.
	harmlessSkips = regexp.MustCompile(`"CI"\) != "true"$|^runtime.GOOS != "linux"$|^testing.Short\(\)$|^err != nil$|^!simdisk\.`)
	unsetVariable = regexp.MustCompile(`^os.Getenv\("(\w+)"\) == ""$`)
)

// needs returns what keeps a function, and those that it names, from skipping.
func (p testPackage) needs(name string, seen map[string]bool) (all []string) {
	if seen[name] {
		return nil
	}
	seen[name] = true
	for _, function := range p.functions[name] {
		ast.PreorderStack(function, nil, func(node ast.Node, stack []ast.Node) bool {
			switch node := node.(type) {
			case *ast.Ident:
				all = append(all, p.needs(node.Name, seen)...)
			case *ast.SelectorExpr:
				if slices.Contains(realMongoDB, types.ExprString(node)) {
					all = append(all, "FENCEPOST_MONGODB=")
				}
			case *ast.CallExpr:
				if skipCall.MatchString(types.ExprString(node.Fun)) {
					all = append(all, p.lifts(conditionOf(stack))...)
				}
				if types.ExprString(node.Fun) == "long.Only" {
					all = append(all, "LONG_TESTS=all")
				}
			}
			return true
		})
	}
	return all
}

func conditionOf(stack []ast.Node) string {
	for i, node := range slices.Backward(stack) {
		if branch, is := node.(*ast.IfStmt); is && i+1 < len(stack) && stack[i+1] == branch.Else {
			return "the opposite of a condition"
		} else if is {
			return types.ExprString(branch.Cond)
		}
	}
	return "true"
}

// lifts returns what makes the condition of a skip false.
func (p testPackage) lifts(condition string) []string {
	variable := strings.Trim(condition, `!*=" `) // of a flag that is false or empty
	isUnsetFlag := condition == "!*"+variable || condition == "*"+variable+` == ""`
	switch unset := unsetVariable.FindStringSubmatch(condition); {
	case harmlessSkips.MatchString(condition):
		return nil
	case isUnsetFlag && p.flags[variable] != "":
		return []string{p.flags[variable]}
	case unset != nil:
		return []string{unset[1] + "="}
	case condition == `os.Getenv("CGO_ENABLED") == "0"`:
		return []string{"CGO_ENABLED=1"}
	case condition == "simos.Available()":
		return []string{"go test"}
	}
	return []string{"an entry in harmlessSkips, or a flag, for: " + condition}
}
