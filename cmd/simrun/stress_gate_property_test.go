//go:build fencepost_integration

package main

// Random repositories and changes, with the stock go test as the oracle of the gate.

import (
	"encoding/json"
	"fmt"
	"go/format"
	"maps"
	"math/rand/v2"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/testutil/long"
)

// randomPackage is the model of a package. Its function Sum adds a value from each kind of input.
type randomPackage struct {
	name string
	// imports is an earlier package, whose constant Base is a further input. It may be empty.
	imports                             string
	base, generated, embedded, testdata int
	// rows has the sum that each subtest of TestSum expects. TestNames checks the same rows without
	// subtests.
	rows []int
	// panics says for each unnamed subtest of TestPanics whether it panics.
	panics []bool
	// These change where the code stands, and how it looks.
	codeFile, testFile, header string
	formatted, reworded        bool

	ignoresGenerated, lacksEmbedded, lacksFunction bool
}

const randomCode = `package %s
import ("embed"; "sync"; "sync/atomic"%s)
//go:embed pages
var pages embed.FS
const Base = %d
func %s(more int) int { page, _ := pages.ReadFile("pages/a"); return Base + generated + len(page) + more%s }
func Count() int32 { var g sync.WaitGroup; var n atomic.Int32; g.Add(1); go func() { g.Done(); n.Add(1) }(); g.Wait(); return n.Load() }
`

const randomTests = `package %s
import ("fmt"; "os"; "testing")
func TestSum(t *testing.T) {
	for i, want := range %#v { t.Run(fmt.Sprint(i), func(t *testing.T) { input, _ := os.ReadFile("testdata/input"); if got := Sum(len(input)); got != want { t.Errorf("got %%d, want %%d", got, want) } }) }
}
func TestNames(t *testing.T) {
	for i, want := range %#[2]v { input, _ := os.ReadFile("testdata/input"); if Sum(len(input)) != want { t.Errorf("row %%c is wrong", 'X'+i) } }
}
func TestFlaky(t *testing.T) { if Count() != 1 { t.Error("not counted") } }
func TestPanics(t *testing.T) {
	for _, panics := range %#[3]v { t.Run("", func(t *testing.T) { if panics { panic("it is wrong") } }) }
}
`

func (p *randomPackage) files() tree {
	function, imports, more := "Sum", "", ""
	if p.lacksFunction {
		function = "Total"
	}
	if p.imports != "" {
		imports = fmt.Sprintf("; %q", "m/"+p.imports)
		more = " + " + p.imports + ".Base - 1"
	}
	source := func(text string) string {
		if formatted, err := format.Source([]byte(strings.ReplaceAll(text, "{ ", "{\n"))); err == nil && p.formatted {
			text = string(formatted)
		}
		return p.header + text
	}
	tests := fmt.Sprintf(randomTests, p.name, p.rows, p.panics)
	if p.reworded {
		tests = strings.NewReplacer("is wrong", "has failed", "got %d, want", "have %d instead of", "not counted", "lost").Replace(tests)
	}
	files := tree{
		p.codeFile:       source(fmt.Sprintf(randomCode, p.name, imports, p.base, function, more)),
		p.testFile:       source(tests),
		"generated.go":   fmt.Sprintf("package %s\n\nconst generated = %d\n", p.name, p.generated),
		"pages/a":        strings.Repeat("x", p.embedded),
		"pages/b":        "b",
		"testdata/input": strings.Repeat("x", p.testdata),
	}
	if p.lacksEmbedded {
		delete(files, "pages/a")
	}
	if p.ignoresGenerated {
		files[".gitignore"] = "generated.go\n"
	}
	inFolder := tree{}
	for name, text := range files {
		inFolder[p.name+"/"+name] = text
	}
	return inFolder
}

// rightSum is what Sum returns before any change.
const rightSum = 4

// moves change no behaviour. Each edit may break a test.
var (
	moves = map[string]func(*randomPackage){
		"nothing":       func(*randomPackage) {},
		"move the code": func(p *randomPackage) { p.codeFile = "größe.go" },
		"move the test": func(p *randomPackage) { p.testFile = "other_test.go" },
		"comment":       func(p *randomPackage) { p.header = "// A comment.\n\n" },
		"reformat":      func(p *randomPackage) { p.formatted = !p.formatted },
		"reword":        func(p *randomPackage) { p.reworded = true },
		"swap the rows": func(p *randomPackage) { slices.Reverse(p.panics) },
	}
	edits = map[string]func(*randomPackage){
		"edit the code":     func(p *randomPackage) { p.base++ },
		"edit the embed":    func(p *randomPackage) { p.embedded++ },
		"edit the testdata": func(p *randomPackage) { p.testdata++ },
		"generate":          func(p *randomPackage) { p.generated++ },
		"delete the embed":  func(p *randomPackage) { p.lacksEmbedded = true },
		"delete a function": func(p *randomPackage) { p.lacksFunction = true },
		"add a right row":   func(p *randomPackage) { p.rows = append(p.rows, rightSum) },
		"add a wrong row":   func(p *randomPackage) { p.rows = append(p.rows, 0) },
	}
)

func randomPackages(random *rand.Rand) []*randomPackage {
	var packages []*randomPackage
	for i := range 3 {
		p := &randomPackage{name: fmt.Sprint("p", i), base: 1, generated: 1, embedded: 1, testdata: 1}
		p.codeFile, p.testFile = "code.go", "code_test.go"
		p.formatted = random.IntN(2) == 0
		p.ignoresGenerated = random.IntN(10) == 0
		if i > 0 && random.IntN(2) == 0 {
			p.imports = packages[random.IntN(i)].name
		}
		for range 2 {
			p.rows = append(p.rows, []int{rightSum, rightSum, rightSum + 1, 0}[random.IntN(4)])
		}
		p.panics = []bool{random.IntN(2) == 0, false}
		packages = append(packages, p)
	}
	return packages
}

func (p *randomPackage) apply(t *testing.T, random *rand.Rand, changes map[string]func(*randomPackage)) {
	names := slices.Sorted(maps.Keys(changes))
	name := names[random.IntN(len(names))]
	t.Log(p.name, name)
	changes[name](p)
}

// stockFailures returns each package that does not build, and each failing row after its package
// and test. TestFlaky is left out, since a real run of it proves nothing, and TestPanics, since no
// change breaks it.
func stockFailures(t *testing.T) []string {
	out, _ := exec.CommandContext(t.Context(), "go", "test", "-json", "-vet=off", "-run=TestSum|TestNames", "./...").Output()
	var failures []string
	for line := range strings.Lines(string(out)) {
		var event struct{ Action, Package, Test, FailedBuild, Output string }
		if err := json.Unmarshal([]byte(line), &event); err != nil {
			t.Fatal(err, line)
		}
		top, _, isSubtest := strings.Cut(event.Test, "/")
		switch {
		case event.Action == "fail" && event.FailedBuild != "":
			failures = append(failures, event.Package+" [build]")
		case event.Action == "fail" && isSubtest:
			failures = append(failures, event.Package+" "+top+": "+event.Test)
		case event.Test == "TestNames" && rowName.MatchString(event.Output):
			failures = append(failures, event.Package+" "+top+": "+rowName.FindString(event.Output))
		}
	}
	return failures
}

var (
	rowName    = regexp.MustCompile(`TestSum/\d+|row [X-Z]`)
	newFailure = regexp.MustCompile(`(?m)^new: (\S+ \w+: ).*`)
)

func TestTheGateAgreesWithTheStockGoTest(t *testing.T) {
	long.Only(t)
	// With this seed the change moves a row that panics, fixes a row and breaks its neighbour, and
	// rewords the message of a table in which it breaks a second row.
	seeds := []uint64{270}
	for seed := range uint64(30) {
		seeds = append(seeds, seed)
	}
	for _, seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { checkRandomChange(t, rand.New(rand.NewPCG(seed, 1))) })
	}
}

func checkRandomChange(t *testing.T, random *rand.Rand) {
	packages := randomPackages(random)
	files := tree{}
	for _, p := range packages {
		maps.Copy(files, p.files())
	}
	inRepositoryOf(t, files)
	before := stockFailures(t)
	for _, p := range packages {
		p.apply(t, random, moves)
		p.apply(t, random, moves)
		if random.IntN(2) == 0 {
			p.apply(t, random, edits)
		}
		tree{p.name: ""}.write(t)
		p.files().write(t)
	}
	broken := slices.DeleteFunc(stockFailures(t), func(failure string) bool { return slices.Contains(before, failure) })

	exit, out, stderr := simrun("stress", "--no-race", "--against=HEAD", "--budget=1s", "./...")
	t.Logf("go test newly fails in %q; the gate exits with %d:\n%s%s", broken, exit, out, stderr)
	for _, failure := range broken {
		test, _, _ := strings.Cut(failure, ":")
		if exit == exitHolds || !strings.Contains(out, "--- FAIL: "+test) {
			t.Errorf("the gate has missed %s", failure)
		}
	}
	for _, match := range newFailure.FindAllStringSubmatch(out, -1) {
		if !slices.Contains(broken, match[1]+rowName.FindString(match[0])) {
			t.Errorf("the gate blames the change for an old failure: %s", match[0])
		}
	}
	isComplete := !slices.ContainsFunc(packages, func(p *randomPackage) bool { return p.ignoresGenerated })
	if len(broken) == 0 && isComplete && exit != exitHolds {
		t.Error("the gate fails a change that breaks nothing")
	}
}
