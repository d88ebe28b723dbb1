// Package ratchet proves that what a release reported as a failure is still one.
//
// released/NAME.txt lists the failures of a release, one a line. Add a file for each release, and
// never edit one. A test that sees such a failure notes it, and the lists are compared with the
// notes afterwards. So a twin or a plan cannot drop out because its test is weakened, renamed or
// deleted. exceptions.txt has those that may be missing, each with its reason. owners.txt says
// which step of CI must see which lines.
package ratchet

import (
	"crypto/sha256"
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// Kind is the first word of a line.
type Kind string

// The kinds of failure, with the rest of their lines.
const (
	Twin   Kind = "twin"   // the test's folder and its name
	Plan   Kind = "plan"   // the file's path below testdata/simtest, and its checksum
	Mutant Kind = "mutant" // the name of a mutant of the engine
	Stress Kind = "stress" // see cmd/simrun/ratchet_test.go
)

// SawTwin notes that the test has seen its faulty twin fail.
func SawTwin(t testing.TB) { note(t, Twin, packageFolder(t)+" "+t.Name()) }

// SawMutant notes that a mutant was killed.
func SawMutant(t testing.TB, name string) { note(t, Mutant, name) }

// SawPlan notes that the kept plan in the file has failed again.
func SawPlan(t testing.TB, file string) {
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	sum := sha256.Sum256(text)
	note(t, Plan, fmt.Sprintf("%s/%s %x", filepath.Base(filepath.Dir(file)), filepath.Base(file), sum[:4]))
}

// note appends a line to the file that RATCHET_NOTES names, if it is set.
func note(t testing.TB, kind Kind, name string) {
	notes := os.Getenv("RATCHET_NOTES")
	if notes == "" {
		return
	}
	file, err := os.OpenFile(notes, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	_, err = fmt.Fprintln(file, kind, name)
	if err := errors.Join(err, file.Close()); err != nil {
		t.Fatal(err)
	}
}

// packageFolder returns the current folder's path in its module.
func packageFolder(t testing.TB) string {
	folder, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	inModule := "."
	for ; folder != filepath.Dir(folder); folder = filepath.Dir(folder) {
		if _, err := os.Stat(filepath.Join(folder, "go.mod")); err == nil {
			break
		}
		inModule = path.Join(filepath.Base(folder), inModule)
	}
	return inModule
}

//go:embed released exceptions.txt
var lists embed.FS

// Released returns the lines of the given kinds, of all releases.
func Released(t testing.TB, kinds ...Kind) []string {
	releases, err := lists.ReadDir("released")
	if err != nil {
		t.Fatal(err)
	}
	var all []string
	for _, release := range releases {
		all = append(all, read(t, path.Join("released", release.Name()), kinds)...)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// movedFolders gives the twins of releases today's folders, since their lists are never edited.
var movedFolders = strings.NewReplacer(
	"twin scenarios/everyday ", "twin tests/harness/runtime ",
	"twin scenarios/programs ", "twin tests/harness/programs ",
	"twin scenarios/stores ", "twin tests/harness/stores ",
	"twin scenarios/verdicts ", "twin tests/harness/search ",
)

func read(t testing.TB, file string, kinds []Kind) (lines []string) {
	text, err := fs.ReadFile(lists, file)
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		kind, _, _ := strings.Cut(line, " ")
		if slices.Contains(kinds, Kind(kind)) {
			lines = append(lines, movedFolders.Replace(strings.TrimSpace(line)))
		}
	}
	return lines
}

// Require fails the test unless each released line of the given kinds was seen, or is excepted.
func Require(t testing.TB, seen []string, kinds ...Kind) {
	t.Helper()
	require(t, Released(t, kinds...), seen, read(t, "exceptions.txt", kinds))
}

func require(t testing.TB, released, seen, exceptions []string) {
	t.Helper()
	for _, problem := range compare(released, seen, exceptions) {
		t.Error(problem)
	}
	t.Logf("%d failures of releases, with %d exceptions", len(released), len(exceptions))
}

func compare(released, seen, exceptions []string) (problems []string) {
	var excepted []string
	for _, exception := range exceptions {
		line, reason, _ := strings.Cut(exception, " |")
		switch {
		case strings.TrimSpace(reason) == "":
			problems = append(problems, "this exception has no reason: "+line)
		case !slices.Contains(released, line):
			problems = append(problems, "no release lists this exception: "+line)
		case slices.Contains(seen, line):
			problems = append(problems, "this fails again, so remove its exception: "+line)
		}
		excepted = append(excepted, line)
	}
	for _, line := range released {
		if !slices.Contains(seen, line) && !slices.Contains(excepted, line) {
			problems = append(problems, "a release reported this failure, and no test has seen it now: "+line)
		}
	}
	return problems
}
