package rules

import (
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

// "go test" passes if a pattern matches nothing, so a renamed test would silently leave CI.
func TestCommandsInScriptsAndPagesSelectExistingTests(t *testing.T) {
	repository, checked := os.DirFS("../../.."), 0
	err := fs.WalkDir(repository, ".", func(file string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || !isScript(file) && path.Ext(file) != ".md" {
			return err
		}
		text, err := fs.ReadFile(repository, file)
		checked += len(testCommands(repository, file, string(text)))
		for _, problem := range commandProblems(repository, file, string(text)) {
			t.Errorf("%s: %s", file, problem)
		}
		return err
	})
	if err != nil || checked < 40 {
		t.Fatalf("checked %d commands: %v", checked, err)
	}
}

func TestDeadPatternsAreReported(t *testing.T) {
	repository := fstest.MapFS{
		"a/a_test.go":   {Data: []byte("func TestOne(t *T) { t.Run(\"a row\") }\n" + `flag.Bool("all")`)},
		"a/b/b_test.go": {Data: []byte("func TestTwo(t *T) {}")},
		"a/c_test.go":   {Data: []byte("//go:build " + integrationTag + "\n\npackage a\nfunc TestThree(t *T) {}")},
	}
	for script, want := range map[string]string{
		"go test ./a/... -run 'One|Two' -all":          "",
		"go test ./a -run 'One/a_row' > log":           "",
		"go test ./a -run 'One|Two'":                   "-run Two",
		"go test ./a -run '^Test(One|Two)$'":           "-run ^TestTwo$",
		"go test ./a -run One/other":                   "-run One/other",
		"go -C a/b test -run=One .":                    "-run One",
		"(cd a && simrun test . -skip Two)":            "-skip Two",
		"suite \"name\" ./a \\\n -run Two":             "-run Two",
		"slow='One|Two'\ngo test -skip \"$slow\" ./a":  "-skip Two",
		"go test -c ./a\na.test -test.v -test.run Two": "-run Two",
		"go test ./a -run Three":                       "-run Three",
		"go run ./cmd/simtest ./a -run Three":          "",
		"go test ./a/{b,c}":                            "no tests in a/c",
		"go test ./a/b -all":                           "no flag -all",
		"wrapper ./a -run One":                         "cannot be checked",
	} {
		got := commandProblems(repository, ".ci/run", script)
		if want == "" && len(got) > 0 || want != "" && (len(got) != 1 || !strings.Contains(got[0], want)) {
			t.Errorf("%s: got %q, want %q", script, got, want)
		}
	}
}

const twinsPackage = "internal/testutil/twins"

// sharedByTests are the files that name subtests or declare flags for the tests that import them.
var sharedByTests = []string{twinsPackage + "/twins.go", "tests/internal/spellings/run.go", "internal/enginetest/searchtest/searchtest.go"}

func isScript(file string) bool {
	return strings.HasPrefix(file, ".ci/") || strings.HasPrefix(file, ".github/")
}

var (
	selectorFlag = regexp.MustCompile(`\s-(test\.)?(run|skip|bench|fuzz)[ =]`)
	ownFlag      = regexp.MustCompile(`flag\.\w+\("([\w.-]+)"`)
	testFunction = regexp.MustCompile(`(?m)^func ((?:Test|Benchmark|Fuzz|Example)\w*)\(`)
	literal      = regexp.MustCompile(`"((?:[^"\\\n]|\\.)*)"`)
	innerGroup   = regexp.MustCompile(`\(([^()]*)\)`)

	selectors = []string{"run", "skip", "bench", "fuzz"}
	// commonFlags belong to "go test" and to rapid.
	commonFlags = append(strings.Fields("benchtime c count exec failfast fuzztime ldflags modfile o p parallel race rapid.checks tags timeout v vet"), selectors...)
)

func commandProblems(repository fs.FS, file, text string) (problems []string) {
	unchecked := len(selectorFlag.FindAllString(text, -1))
	for _, command := range testCommands(repository, file, text) {
		// In a page, these stand for the reader's own code.
		if len(command.packages) == 0 || !isScript(file) &&
			(slices.Contains(command.packages, "yours") || slices.Contains(command.packages, "...")) {
			continue
		}
		unchecked -= len(selectorFlag.FindAllString(command.text, -1))
		for _, problem := range command.problems(repository) {
			problems = append(problems, fmt.Sprintf("%s, in: %.80s", problem, command.text))
		}
	}
	if isScript(file) && unchecked > 0 {
		problems = append(problems, "a pattern cannot be checked: its command or its packages are not recognized")
	}
	return problems
}

func (c testCommand) problems(repository fs.FS) (problems []string) {
	var source string
	for _, name := range c.packages {
		text, err := testSource(repository, name, c.buildTags()...)
		if err != nil || text == "" {
			return []string{fmt.Sprintf("no tests in %s (%v)", name, err)}
		}
		source += text
	}
	for _, file := range sharedByTests {
		if strings.Contains(source, "/"+path.Dir(file)+`"`) {
			text, _ := fs.ReadFile(repository, file)
			source += string(text)
		}
	}
	flags := append(captures(ownFlag, source), commonFlags...)
	if strings.Contains(source, `/internal/testutil/golden"`) {
		flags = append(flags, "update")
	}
	for _, name := range slices.Sorted(maps.Keys(c.flags)) {
		if !slices.Contains(flags, name) {
			problems = append(problems, "no flag -"+name)
		}
		// By convention, "-run xxx" selects no test beside a benchmark.
		if !slices.Contains(selectors, name) || c.flags[name] == "xxx" {
			continue
		}
		for _, pattern := range alternatives(c.flags[name]) {
			if !selectsATest(pattern, source) {
				problems = append(problems, fmt.Sprintf("-%s %s matches no test", name, pattern))
			}
		}
	}
	return problems
}

// testSource concatenates the test files of a package, or of a tree if name ends in "...". It
// leaves out the files that a build with the tags excludes.
func testSource(repository fs.FS, name string, tags ...string) (string, error) {
	folder, recursive := strings.CutSuffix(name, "...")
	folder = path.Clean(folder)
	var source strings.Builder
	err := fs.WalkDir(repository, folder, func(file string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
		case entry.IsDir() && !recursive && file != folder:
			return fs.SkipDir
		case strings.HasSuffix(file, "_test.go"):
			var text []byte
			text, err = fs.ReadFile(repository, file)
			if linuxBuilds(file, text, tags...) {
				source.WriteString(string(text) + "\n")
			}
		}
		return err
	})
	return source.String(), err
}

// alternatives expands "a(b|c)|d" to "ab", "ac" and "d".
func alternatives(pattern string) (all []string) {
	group := innerGroup.FindStringSubmatchIndex(pattern)
	if group == nil {
		return strings.Split(pattern, "|")
	}
	for choice := range strings.SplitSeq(pattern[group[2]:group[3]], "|") {
		all = append(all, alternatives(pattern[:group[0]]+choice+pattern[group[1]:])...)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// selectsATest matches the first level of a pattern against the test functions. Subtests are named
// at run time, so the other levels only have to match a string literal.
func selectsATest(pattern, source string) bool {
	names := captures(testFunction, source)
	for i, level := range strings.Split(pattern, "/") {
		if i == 1 {
			names = captures(literal, strings.ReplaceAll(source, " ", "_"))
		}
		compiled, err := regexp.Compile(level)
		if err != nil || !slices.ContainsFunc(names, compiled.MatchString) {
			return false
		}
	}
	return true
}

func captures(pattern *regexp.Regexp, text string) (found []string) {
	for _, match := range pattern.FindAllStringSubmatch(text, -1) {
		found = append(found, match[1])
	}
	return found
}
