package main

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/sim/wire"
)

// What the pages show is what a reader sees who tries it: programs are built as they stand there,
// and outputs are compared.

// block is a piece of a page that is no prose.
type block struct {
	page, language, text string
}

// blocks are those of a page, in order.
func blocks(t *testing.T, page string) (all []block) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("../..", page))
	if err != nil {
		t.Fatal(err)
	}
	for _, match := range regexp.MustCompile("(?ms)^```(\\w+)\n(.*?)^```$").FindAllStringSubmatch(string(text), -1) {
		all = append(all, block{page, match[1], match[2]})
	}
	return all
}

var (
	spaces = regexp.MustCompile(`\s+`)
	// steps of a timeline are left out on some pages
	stepNumber = regexp.MustCompile(`^(\d+\.\d{3} s) \d+ `)
)

// showsAll fails the test unless the output has all lines of the block, in their order. "…" stands
// for anything.
func (b block) showsAll(t *testing.T, output string) {
	t.Helper()
	var said []string
	for line := range strings.Lines(output) {
		said = append(said, spaces.ReplaceAllString(strings.TrimSpace(line), " "))
	}
	next := 0
	for line := range strings.Lines(b.text) {
		line = spaces.ReplaceAllString(strings.TrimSpace(line), " ")
		want := regexp.MustCompile(strings.ReplaceAll(regexp.QuoteMeta(line), "…", ".*") + "$")
		for next < len(said) && !want.MatchString(said[next]) && !want.MatchString(stepNumber.ReplaceAllString(said[next], "$1 ")) {
			next++
		}
		if next == len(said) {
			t.Fatalf("%s shows a line that is not in the output, or not in this place:\n%s\n\nThe output:\n%s", b.page, line, output)
		}
		next++
	}
}

// TestWhatThePagesShowIsWhatTheCommandsSay knows each kind of text that a page can show.
func TestWhatThePagesShowIsWhatTheCommandsSay(t *testing.T) {
	pages, err := filepath.Glob("../../docs/*.md")
	if err != nil {
		t.Fatal(err)
	}
	command := regexp.MustCompile(`(?m)^(?:go run \./cmd/|go tool )?simrun (--scenario .*)\n\z`)
	compared := 0
	for _, page := range append(pages, "../../README.md", "../../scenarios/README.md") {
		before := block{}
		for _, b := range blocks(t, strings.TrimPrefix(page, "../../")) {
			if b.language != "text" {
				before = b
				continue
			}
			_, notAPlan := faults.Parse(b.text)
			_, notOfServe := wire.ParseFaults(b.text)
			ran := command.FindStringSubmatch(before.text)
			switch {
			case notAPlan == nil, notOfServe == nil:
			case strings.HasPrefix(b.text, "ACL "): // package redisstore tries it
			case strings.HasPrefix(b.text, "serving the MongoDB model on "):
				uri, _ := serving(t)
				b.showsAll(t, "serving the MongoDB model on "+regexp.MustCompile(`:\d+/`).ReplaceAllString(uri, ":27027/"))
			case ran != nil:
				exit, out, problems := simrun(shellWords(ran[1])...)
				if exit != exitHolds {
					t.Errorf("%s: exit %d, %s", ran[1], exit, problems)
				}
				b.showsAll(t, out)
				compared++
			case before.language == "go": // a program, which the next test runs
			default:
				t.Errorf("%s shows text that no test compares:\n%s", b.page, b.text)
			}
		}
	}
	if compared == 0 {
		t.Error("no output was compared")
	}
}

// TestTheProgramsOfThePageFailAsItSays builds the packages that a reader copies from the page, and
// runs their tests.
func TestTheProgramsOfThePageFailAsItSays(t *testing.T) {
	t.Parallel()
	folder := t.TempDir()
	program := map[string]string{} // files of the program, by where they seem to be
	shown := 0
	for _, b := range blocks(t, "docs/test-your-own-code.md") {
		switch {
		case strings.HasPrefix(b.text, "package "):
			name := "program.go"
			if strings.Contains(b.text, "*testing.T") {
				name = "program_test.go"
			}
			place, err := filepath.Abs(filepath.Join("../../docs/program", name))
			if err != nil {
				t.Fatal(err)
			}
			program[place] = filepath.Join(t.TempDir(), name)
			if err := os.WriteFile(program[place], []byte(b.text), 0o600); err != nil {
				t.Fatal(err)
			}
		case b.language == "text":
			if shown == 0 || *allCases {
				b.showsAll(t, fails(t, folder, program))
			}
			program = map[string]string{}
			shown++
		}
	}
	if shown == 0 {
		t.Error("the page shows no output")
	}
}

// fails runs the tests of a program, which must fail, and returns what they say.
func fails(t *testing.T, folder string, program map[string]string) string {
	t.Helper()
	overlay, err := json.Marshal(map[string]any{"Replace": program})
	if err != nil {
		t.Fatal(err)
	}
	files, binary := filepath.Join(folder, "overlay.json"), filepath.Join(folder, "program.test")
	if err := os.WriteFile(files, overlay, 0o600); err != nil {
		t.Fatal(err)
	}
	build := exec.Command("go", "test", "-c", "-vet=off", "-ldflags=-w", "-overlay", files, "-o", binary, "./docs/program")
	build.Dir = "../.."
	if said, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, said)
	}
	run := exec.Command(binary)
	run.Dir = folder
	run.Env = append(os.Environ(), "FENCEPOST_BUDGET=5m") // what is found must not depend on how busy the machine is
	said, err := run.CombinedOutput()
	if err == nil {
		t.Fatalf("the test passes, and the page shows how it fails:\n%s", said)
	}
	return string(said)
}
