//go:build fencepost_integration

package rewrite

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// sample has every form of signature that a variant must be called with.
const sample = `package main

import "fmt"

type pair[T any] struct{ a, b T }

func (p pair[T]) first(_ int, rest ...T) (found T, err error) {
	found, err = p.a, nil
	if len(rest) > 0 {
		found, err := p.b, fmt.Errorf("rest")
		return found, err
	}
	return
}

func (pair[T]) name[U any](string, int) string { return "pair" }

func sum[T int | float64](values ...T) (total T) {
	for _, v := range values {
		total += v
	}
	return total
}

var printed = "out:"

func show(values ...any) {
	defer func() { recover() }()
	fmt.Println(append([]any{printed}, values...)...)
}

func rescue() { _ = recover() }

func main() {
	defer rescue()
	p := pair[int]{1, 2}
	one, _ := p.first(0)
	two, _ := p.first(0, 5)
	show(one, two, p.name[bool]("", 0), sum(1, 2, 3))
}
`

// module writes the sample as a module of its own.
func module(t *testing.T) (root string) {
	t.Helper()
	root = t.TempDir()
	for name, text := range map[string]string{
		"go.mod": "module sample\n\ngo 1.27\n", "cmd/main.go": sample, "cmd/main_test.go": testOfSample,
	} {
		path := filepath.Join(root, filepath.FromSlash(name))
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return root
}

const testOfSample = `package main

import "testing"

func TestSum(t *testing.T) {
	if sum(1, 2) != 3 {
		t.Fatal("wrong")
	}
}
`

// mutation takes pairs of old and new text.
func mutation(t *testing.T, root, name string, pieces ...string) Mutation {
	t.Helper()
	m := Mutation{Name: name}
	for i := 0; i < len(pieces); i += 2 {
		edit, err := Replace(root, "cmd", pieces[i], pieces[i+1])
		if err != nil {
			t.Fatal(err)
		}
		m.Edits = append(m.Edits, edit)
	}
	return m
}

func TestOverlappingMutationsShareOneBuild(t *testing.T) {
	root := module(t)
	target := Target{Root: root, Package: "./cmd", Output: filepath.Join(t.TempDir(), "program.exe")}
	err := Build(t.Context(), target, []Mutation{
		mutation(t, root, "none added", "total += v", "if false { total += v }"),
		mutation(t, root, "subtracted", "total += v", "total -= v"),
		mutation(t, root, "doubled", "+= v", "+= 2 * v"),
		mutation(t, root, "in two functions", "+= v", "+= v/v", `return "pair"`, `return "two"`),
		mutation(t, root, "second", "found, err = p.a, nil", "found, err = p.b, nil"),
		mutation(t, root, "silent", "fmt.Println(", "_ = fmt.Sprintln("),
		mutation(t, root, "at main", "pair[int]{1, 2}", "pair[int]{3, 4}"),
	})
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{
		"": "out: 1 2 pair 6", "unknown": "out: 1 2 pair 6", "none added": "out: 1 2 pair 0",
		"subtracted": "out: 1 2 pair -6", "doubled": "out: 1 2 pair 12",
		"in two functions": "out: 1 2 two 3", "second": "out: 2 2 pair 6", "silent": "", "at main": "out: 3 4 pair 6",
	} {
		command := exec.Command(target.Output)
		command.Env = append(os.Environ(), Switch+"="+name)
		out, err := command.CombinedOutput()
		if got := strings.TrimSpace(string(out)); err != nil || got != want {
			t.Errorf("with %q it says %q, %v; want %q", name, got, err, want)
		}
	}
}

func TestTheTestsOfAPackageAreBuiltWithMutations(t *testing.T) {
	root := module(t)
	target := Target{Root: root, Package: "./cmd", Test: true, Output: filepath.Join(t.TempDir(), "tests.exe")}
	if err := Build(t.Context(), target, []Mutation{mutation(t, root, "doubled", "+= v", "+= 2 * v")}); err != nil {
		t.Fatal(err)
	}
	for name, fails := range map[string]bool{"": false, "doubled": true} {
		command := exec.Command(target.Output)
		command.Env = append(os.Environ(), Switch+"="+name)
		if out, err := command.CombinedOutput(); (err != nil) != fails {
			t.Errorf("with %q: %v\n%s", name, err, out)
		}
	}
}

func TestMutationsThatCannotBeBuiltAreNamed(t *testing.T) {
	root := module(t)
	target := Target{Root: root, Package: "./cmd", Output: filepath.Join(t.TempDir(), "program.exe")}
	for _, c := range []struct {
		broken Mutation
		want   string
	}{
		{mutation(t, root, "broken", "total += v", "total += v + w"), "cmd/main.go:20:"},
		{mutation(t, root, "broken", "total += v", "total +="), "cmd/main.go:2"},
		{mutation(t, root, "broken", `"out:"`, `"in:"`), "cmd/main.go:25 is not in the body of a function"},
		{mutation(t, root, "broken", "_ = recover()", ""), "rescue calls recover itself"},
	} {
		good := mutation(t, root, "good", "+= v", "+= 2 * v")
		err := Build(t.Context(), target, []Mutation{good, c.broken})
		problems := Problems(nil)
		if !errors.As(err, &problems) || len(problems) != 1 || problems[0].Mutation != "broken" ||
			!strings.Contains(problems[0].What, c.want) {
			t.Errorf("got %v; want a problem of the mutation broken: %s", err, c.want)
		}
	}
}

func TestReplaceNeedsExactlyOneMatch(t *testing.T) {
	root := module(t)
	for piece, want := range map[string]string{"nowhere": "0 times", "total": "3 times"} {
		if _, err := Replace(root, "cmd", piece, ""); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v; want %s", piece, err, want)
		}
	}
}
