package cilog

// Finding the test of a failure in the module. Only names that the module has are passed on.

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/text/ginkgo"
	"github.com/fencepost-sim/fencepost/internal/stress"
)

// Package is a package of the module.
type Package struct {
	ImportPath, Dir           string
	TestGoFiles, XTestGoFiles []string
	GoFiles                   []string
}

// ListPackages returns the packages that match the patterns and have tests.
func ListPackages(ctx context.Context, patterns, buildFlags []string) ([]Package, error) {
	arguments := []string{"list", "-e", "-find", "-json=ImportPath,Dir,GoFiles,TestGoFiles,XTestGoFiles"}
	command := exec.CommandContext(ctx, "go", slices.Concat(arguments, buildFlags, patterns)...)
	var problems bytes.Buffer
	command.Stderr = &problems
	out, err := command.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w: %s", err, strings.TrimSpace(problems.String()))
	}
	var packages []Package
	for decoder := json.NewDecoder(bytes.NewReader(out)); decoder.More(); {
		var p Package
		if err := decoder.Decode(&p); err != nil {
			return nil, fmt.Errorf("go list: %w", err)
		}
		if len(p.testFiles()) > 0 {
			packages = append(packages, p)
		}
	}
	return packages, nil
}

func (p Package) testFiles() []string { return slices.Concat(p.TestGoFiles, p.XTestGoFiles) }

// Located is a failure in the module.
type Located struct {
	// Packages has the import path of each package that the failure may be in. Usually that is one.
	Packages []string
	// Dir is the folder of the package, if there is only one.
	Dir string
	// Test is empty if any test of those packages may have the failure.
	Test string
	// Args select a spec of that test, and Shuffle is that of the Failure.
	Args    []string
	Shuffle int64
	Target  stress.Target
}

// ErrNoFailure says that a log shows no test that has failed.
var ErrNoFailure = errors.New("the log has no failure of a Go test; if it was cut, name the test with --run and its message with --failure")

// Locate finds a failure among the packages. An error says that they lack its test. areChosen says
// that the user has named the packages or the test, so that the log need not.
func Locate(f Failure, packages []Package, areChosen bool) (Located, error) {
	top, _, _ := strings.Cut(f.Test, "/")
	candidates := packages
	if top != "" {
		candidates = only(packages, func(p Package) bool { return p.declares(top) })
	}
	candidates = preferring(candidates, func(p Package) bool { return p.ImportPath == f.Package })
	candidates = preferring(candidates, func(p Package) bool { return strings.HasSuffix(p.ImportPath, "/"+f.Package) })
	candidates = preferring(candidates, func(p Package) bool { return slices.ContainsFunc(f.Symptoms, p.hasFileOf) })
	candidates = preferring(candidates, func(p Package) bool { return slices.Contains(f.OnStack, p.ImportPath) })
	switch {
	case len(candidates) == 0 && top != "":
		return Located{}, fmt.Errorf("the log's test %.100q is not in this module, or not in the given packages", top)
	case len(candidates) == 0, top == "" && !areChosen && !slices.ContainsFunc(candidates, func(p Package) bool {
		return p.ImportPath == f.Package || slices.ContainsFunc(f.Symptoms, p.hasFileOf)
	}):
		return Located{}, errors.New("the log names no test, and no package or file of this module; name the test with --run")
	}
	if f.Unfinished && !slices.ContainsFunc(f.Symptoms, candidates[0].mayBeAFailure) {
		return Located{}, ErrNoFailure
	}
	located := Located{Test: f.Test, Shuffle: f.Shuffle, Target: candidates[0].targetOf(f.Symptoms)}
	for _, p := range candidates {
		located.Packages = append(located.Packages, p.ImportPath)
	}
	if len(candidates) == 1 {
		located.Dir = candidates[0].Dir
	}
	if top == "" && len(candidates) == 1 {
		located.Test = candidates[0].testAround(located.Target.Symptoms)
	}
	if f.IsSuite && len(candidates) == 1 && candidates[0].usesGinkgo() {
		located.Test = cmp.Or(located.Test, candidates[0].suiteTest())
		if f.Spec != "" && located.Test != "" {
			located.Args = []string{ginkgo.FocusFlag + regexp.QuoteMeta(f.Spec)}
		}
	}
	located.Target.Test = f.Test
	return located, nil
}

func only(packages []Package, holds func(Package) bool) []Package {
	return slices.DeleteFunc(slices.Clone(packages), func(p Package) bool { return !holds(p) })
}

// preferring is only, unless that leaves nothing.
func preferring(packages []Package, holds func(Package) bool) []Package {
	if some := only(packages, holds); len(some) > 0 {
		return some
	}
	return packages
}

func (p Package) declares(test string) bool { return p.testsContain("func " + test + "(") }

func (p Package) usesGinkgo() bool { return p.testsContain(`"github.com/onsi/ginkgo`) }

func (p Package) testsContain(text string) bool {
	return slices.ContainsFunc(p.testFiles(), func(name string) bool {
		content, _ := os.ReadFile(filepath.Join(p.Dir, name)) // the build reports a file that cannot be read
		return bytes.Contains(content, []byte(text))
	})
}

// suiteTest returns the test that runs Ginkgo's specs, or "".
func (p Package) suiteTest() string {
	for _, name := range p.testFiles() {
		content, _ := os.ReadFile(filepath.Join(p.Dir, name)) // as in testsContain
		if before, _, ok := bytes.Cut(content, []byte("RunSpecs")); ok {
			at := finding.Lines{File: name, From: bytes.Count(before, []byte("\n")) + 1}
			return p.testAround([]finding.Identity{{At: at}})
		}
	}
	return ""
}

func (p Package) hasFileOf(s Symptom) bool {
	return slices.Contains(p.testFiles(), s.At.File) || slices.Contains(p.GoFiles, s.At.File)
}

// sourceLine returns a line of one of the package's files, or "".
func (p Package) sourceLine(s Symptom) string {
	if !p.hasFileOf(s) {
		return ""
	}
	content, _ := os.ReadFile(filepath.Join(p.Dir, s.At.File)) // as in testsContain
	lines := strings.Split(string(content), "\n")
	if s.At.From < 1 || s.At.From > len(lines) {
		return ""
	}
	return lines[s.At.From-1]
}

var (
	logCall       = regexp.MustCompile(`\.Logf?\(`)
	assertionCall = regexp.MustCompile(`\b(assert|require|Require\(\)|Assert\(\)|s|suite|g|qt)\.[A-Z]|\b(Expect|Eventually|Consistently)\(`)
)

// targetOf turns symptoms into a target. A failure without any may be any failure of its test.
func (p Package) targetOf(symptoms []Symptom) stress.Target {
	hasRace := slices.ContainsFunc(symptoms, func(s Symptom) bool { return s.Kind == finding.ARace && s.At.File != "" })
	var target stress.Target
	for _, s := range symptoms {
		source := p.sourceLine(s)
		if s.Kind == finding.AnAssertion && (hasRace || isLogged(s, source)) {
			continue
		}
		target.Symptoms = append(target.Symptoms, p.loosened(s, source))
		if s.Values != "" { // with the very values it may be at another line
			withValues := finding.Identity{Kind: s.Kind, Message: s.Values, Verbatim: true, At: s.At, MayHaveMoved: true}
			target.Symptoms = append(target.Symptoms, withValues)
		}
	}
	if len(target.Symptoms) == 0 {
		target.Symptoms = []finding.Identity{{}}
	}
	return target
}

// loosened returns what a symptom may have become since the log was written: its message may have
// changed, or its line, but not both. source is the line as it is now.
func (p Package) loosened(s Symptom, source string) finding.Identity {
	id := s.Identity
	id.MayBeReworded = true
	// A generic message says little, so its line has to match while that still has an assertion.
	isVague := s.Kind == finding.AnAssertion && (s.Generic || s.Message == "")
	id.MayHaveMoved = !isVague || !assertionCall.MatchString(source)
	isRenamed := strings.HasSuffix(s.At.File, "_test.go") && !p.hasFileOf(s)
	if isRenamed && s.Kind == finding.AnAssertion && !isVague {
		id.At = finding.Lines{}
	}
	return id
}

// mayBeAFailure reports whether a message is from a test file, and not from a call of Log.
func (p Package) mayBeAFailure(s Symptom) bool {
	return slices.Contains(p.testFiles(), s.At.File) && !logCall.MatchString(p.sourceLine(s))
}

// isLogged reports whether a message is from a call of Log, and so is no failure. The first word of
// the message must be in the source too, since the line may have moved.
func isLogged(s Symptom, source string) bool {
	words := strings.Fields(s.Message)
	return logCall.MatchString(source) && len(words) > 0 && strings.Contains(source, words[0])
}

// testAround returns the test whose function has the line of one of the symptoms, or "".
func (p Package) testAround(symptoms []finding.Identity) string {
	for _, s := range slices.Backward(symptoms) {
		if !slices.Contains(p.testFiles(), s.At.File) {
			continue
		}
		positions := token.NewFileSet()
		file, err := parser.ParseFile(positions, filepath.Join(p.Dir, s.At.File), nil, parser.SkipObjectResolution)
		if err != nil {
			continue
		}
		for _, declaration := range file.Decls {
			function, ok := declaration.(*ast.FuncDecl)
			if !ok || function.Recv != nil || !strings.HasPrefix(function.Name.Name, "Test") || function.Name.Name == "TestMain" {
				continue
			}
			if positions.Position(function.Pos()).Line <= s.At.From && s.At.From <= positions.Position(function.End()).Line {
				return function.Name.Name
			}
		}
	}
	return ""
}

var lineAndMessage = regexp.MustCompile(`(?s)^(\S+\.go):(\d+):?(?:\s+(.*))?$`)

// TargetOf reads a part of a message, a line such as pool_test.go:81, or both as go test prints
// them.
func TargetOf(text string) stress.Target {
	text = strings.TrimSpace(text)
	symptom := finding.Identity{Message: text}
	if m := lineAndMessage.FindStringSubmatch(text); m != nil {
		symptom = finding.Identity{Message: m[3], At: lineAt(m[1], m[2]), MayHaveMoved: m[3] != ""}
	}
	if message, ok := strings.CutPrefix(symptom.Message, "panic: "); ok {
		symptom.Kind = finding.APanic
		symptom.Message = message
	}
	switch {
	case isMapRace(strings.TrimPrefix(symptom.Message, "fatal error: ")):
		return stress.Target{Symptoms: []finding.Identity{symptom, {Kind: finding.ARace, At: symptom.At}}}
	case strings.HasPrefix(symptom.Message, "test timed out"):
		symptom = finding.Identity{Kind: finding.AHang}
	case strings.Contains(symptom.Message, "DATA RACE"), strings.HasPrefix(symptom.Message, "race detected"):
		symptom = finding.Identity{Kind: finding.ARace}
	}
	return stress.Target{Symptoms: []finding.Identity{symptom}}
}
