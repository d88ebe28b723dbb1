package figures

import (
	"fmt"
	"go/ast"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// reachOf follows the reading whose stack is at the lines with the comments //0, //1 and so on. It
// returns the lines that it affects, and those with the word "affected". go test has called the
// last function of the stack, unless there is a go statement.
func reachOf(t *testing.T, body string) (reach Reach, got, want []int) {
	path := filepath.Join(t.TempDir(), "m_test.go")
	source := "package m; import \"github.com/stretchr/testify/require\"\nfunc Test(t *testing.T) {\n" + body + "\n}"
	if err := os.WriteFile(path, []byte(source), 0o600); err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(source, "\n")
	var stack []Line
	for depth := range 3 {
		if i := slices.IndexFunc(lines, func(line string) bool { return strings.Contains(line, fmt.Sprint("//", depth)) }); i >= 0 {
			stack = append(stack, Line{path, i + 1})
		}
	}
	reach.Add(stack, !strings.Contains(body, "go "))
	for i, line := range lines {
		if reach.Includes(Line{path, i + 1}) {
			got = append(got, i+1)
		}
		if strings.Contains(line, "affected") {
			want = append(want, i+1)
		}
	}
	return reach, got, want
}

func TestHarmlessUsesAffectOnlyTheirOwnLines(t *testing.T) {
	for name, body := range map[string]string{
		"logged": `var m runtime.MemStats // affected
			runtime.ReadMemStats(&m) //0
			t.Log(m.HeapAlloc >> 20, m.PauseNs[0])
			if !counted() { t.Error("lost with", m.HeapAlloc) }`,
		"deferred": `n := testing.AllocsPerRun(1, f) //0 affected
			defer t.Log(n)`,
		"discarded":        `runtime.ReadMemStats(new(runtime.MemStats)) //0`,
		"beside a wrapper": `m, n := mustReadMemStats(), testing.AllocsPerRun(1, f) //0 affected`,
		"in a subtest": `t.Run("count", func(t *testing.T) {
			t.Log(testing.AllocsPerRun(1, f)) //0
			})`,
		"beside a fixture": `e := env{t: t}
			t.Log(testing.AllocsPerRun(1, f)) //0`,
		"compared": `n := testing.AllocsPerRun(1, f) //0 affected
			twice := 2 * int(n) // affected
			if sometimes() && twice != 60 { // affected
				t.Fatalf("%d", twice) // affected
			} else if n > 1 { t.Log("many") } // affected
			require.Less(t, n, 100.0) // affected
			check(t)`,
		"returned": `before := allocated() //1 affected
			check(t)
			t.Log(before)
			}
			func allocated() uint64 {
			var m runtime.MemStats // affected
			runtime.ReadMemStats(&m) //0
			return m.TotalAlloc // affected`,
		"named result": `m := memory() //1 affected
			if m.NumGC == 0 { t.Fail() } // affected
			}
			func memory() (stats runtime.MemStats) {
			runtime.ReadMemStats(&stats) //0
			return`,
	} {
		if _, got, want := reachOf(t, body); !slices.Equal(got, want) {
			t.Errorf("%s: the lines %v are affected, want %v", name, got, want)
		}
	}
}

func TestAnyOtherUseAffectsEverything(t *testing.T) {
	const count = "n := testing.AllocsPerRun(1, f) //0\n"
	for _, body := range []string{
		count + "global = n",
		count + "{ global := 1 }\nglobal = n",
		count + "s.field = n",
		count + "s := result{n}",
		count + "check(t, n)",
		count + "results <- n",
		count + "p := &n",
		count + "list[int(n)] = true",
		count + "for range int(n) {}",
		count + "switch n { case 1: }",
		count + "if n == 60 { return }",
		count + "if n == 60 { t.Skip() }",
		count + "if n != 60 { wrong = true }",
		count + "if n != 60 { t.Log(breakIt()) }",
		count + "if n == 60 { t.Log() } else if breakIt() { t.Log() }",
		count + "if n != 60 && breakIt() { t.Log() }",
		count + "logger := newLogger()\nlogger.Error(n)",
		count + "if !require.Equal(t, 60, n) { return }",
		count + "assert.Equal(t, 60, n)", // of another package
		count + "require := recorder()\nrequire.Equal(t, 60, n)",
		count + "if n != 60 { require.Panics(t, breakIt) }",
		count + "isRight := func() bool { return n == 60 }",
		count + "log.Print(n)",
		count + "require.Zero(fake, n)",
		count + "t.Log(100 / int(n))",
		count + "return n", // to a caller that is not known
		"runtime.ReadMemStats(pointer) //0",
		"runtime.ReadMemStats(&global) //0",
		"read(&m) //0",
		"var n float64\nget := func() float64 {\nn = testing.AllocsPerRun(1, f) //0\nreturn n }\nt.Log(get()) //1",
		"check(t, count()) //1\n}\nfunc count() float64 {\nreturn testing.AllocsPerRun(1, f) //0",
		count + "average /= int(n)",
		"check(fake) //1\n}\nfunc check(t *testing.T) {\nt.Log(testing.AllocsPerRun(1, f)) //0",
		"t.Log(count())\n}\nfunc once(yield func() bool) {\nyield() //1\n}\n" +
			"func count() float64 {\nfor range once {\nreturn testing.AllocsPerRun(1, f) //0\n}",
		count + "for _, t := range fakes { t.Log(n) }",
		count + "t = fake\nt.Log(n)",
		"TestCount(fake) //1\n}\nfunc TestCount(t *testing.T) {\nt.Log(testing.AllocsPerRun(1, f)) //0",
		"t.Log(count()) //1\n}\nfunc count() (n float64) {\ndefer func() { last = n }()\nreturn testing.AllocsPerRun(1, f) //0",
		"TestCount(fake)\n}\nfunc TestCount(t *testing.T) {\ngo func() {\nt.Log(testing.AllocsPerRun(1, f)) //0\n}()",
		"Test(fake) //1\nt.Log(testing.AllocsPerRun(1, f)) //0",
		"go Test(fake)\nif testing.AllocsPerRun(1, f) > 0 { t.Fail() } //0",
		count + "check := func(t *testing.T) { t.Log(n) }",
		"t.Run(name, func(*testing.T) {\nt.Log(testing.AllocsPerRun(1, f)) //0\n})",
		"this does not parse //0",
	} {
		if reach, _, _ := reachOf(t, body); !reach.Everything {
			t.Errorf("taken for harmless:\n%s", body)
		}
	}
}

func TestACrashAffectsEverything(t *testing.T) {
	const path = "has_no_positions.go"
	files.Store(path, sourceFile{syntax: &ast.File{Decls: []ast.Decl{&ast.BadDecl{From: 1, To: 2}}}})
	var reach Reach
	reach.Add([]Line{{path, 1}}, true)
	if !reach.Everything {
		t.Error("taken for harmless")
	}
}

func TestOnlyAFatalCheckOfAFigureEndsTheTest(t *testing.T) {
	for use, ends := range map[string]bool{
		`if n > 1 { t.Error() }`:                       false,
		`if broken() { t.Fatal(n) }`:                   false,
		`if n > 1 { t.Fatalf("%v", n) }`:               true,
		`if n > 1 { t.Log(n) } else { t.FailNow() }`:   true,
		`require.Zero(t, n)`:                           true,
		`if n > 1 { require.Fail(t, "it allocates") }`: true,
	} {
		reach, _, _ := reachOf(t, "n := testing.AllocsPerRun(1, f) //0\n"+use)
		if reach.Everything || reach.EndsTest != ends {
			t.Errorf("%s: got %+v", use, reach)
		}
	}
}
