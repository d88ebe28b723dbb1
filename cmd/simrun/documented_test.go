package main

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/faults"
)

// documented finds the command lines of simrun in the pages of the tree.
func documented(t *testing.T) (lines []string) {
	t.Helper()
	command := regexp.MustCompile("(?m)^(?:go run \\S+/cmd/|go tool )?simrun(?:@latest)? ([^#>\n]*)")
	err := filepath.WalkDir("../..", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".md" {
			return err
		}
		page, err := os.ReadFile(path)
		for _, match := range command.FindAllSubmatch(page, -1) {
			lines = append(lines, strings.TrimSpace(string(match[1])))
		}
		return err
	})
	if err != nil || len(lines) < 20 {
		t.Fatalf("%d lines, %v", len(lines), err)
	}
	slices.Sort(lines)
	return slices.Compact(lines)
}

// shellWords splits a line as a shell does, as far as the pages need it.
func shellWords(line string) (words []string) {
	for _, match := range regexp.MustCompile(`'([^']*)'|"([^"]*)"|(\S+)`).FindAllStringSubmatch(line, -1) {
		words = append(words, match[1]+match[2]+match[3])
	}
	return words
}

// TestTheDocumentedCommandsWork runs what takes little time, in a folder of its own, and parses the
// rest. One line saves a run, and others replay it.
func TestTheDocumentedCommandsWork(t *testing.T) {
	lines := documented(t)
	t.Chdir(t.TempDir())
	for _, line := range lines {
		words := shellWords(line)
		var err error
		switch words[0] {
		case "list", "help", "--help", "completion", "--scenario", "replay":
			var problems bytes.Buffer
			if exit := run(words, &bytes.Buffer{}, &problems); exit != exitHolds {
				t.Errorf("%s: exit %d, %s", line, exit, problems.String())
			}
		default:
			err = parseLine(words)
		}
		if err != nil {
			t.Errorf("%s: %v", line, err)
		}
	}
}

func TestAWrongWordIsAnsweredWithTheRightOne(t *testing.T) {
	for line, want := range map[string]string{
		"exlpore":                           "Did you mean this?\n\texplore",
		"--scenario crash-after-sideeffect": "did you mean crash-after-side-effect?",
		"--scenaro no-faults":               "did you mean --scenario?",
		"--scenario crash-after":            "did you mean crash-after-side-effect or crash-after-history-success or crash-after-history-error? \"simrun list\"",
		"explore --strateg random":          "did you mean --strategy?",
	} {
		var problems bytes.Buffer
		if exit := run(strings.Fields(line), &bytes.Buffer{}, &problems); exit != exitUsage || !strings.Contains(problems.String(), want) {
			t.Errorf("%s: %d, %s", line, exit, problems.String())
		}
	}
	if answer := suggestion("somethingelse", scenarioNames()); answer != "" {
		t.Errorf("nothing is near, and the answer is %q", answer)
	}
}

func TestScenariosAreCompleted(t *testing.T) {
	if _, out, problems := simrun("__complete", "--scenario", "crash"); !strings.Contains(out, "\ncrash-after-side-effect\n") {
		t.Error(out, problems)
	}
}

// parseLine checks a command line without running it.
func parseLine(words []string) (err error) {
	words = commandFirst(words)
	if cmd := findCommand(words); cmd.name() != words[0] {
		err = errors.New("there is no such command")
	} else if !cmd.raw {
		_, err = parse[action](cmd, words[1:])
	}
	return err
}

func TestEveryFaultIsDocumented(t *testing.T) {
	page, err := os.ReadFile("../../docs/faults.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, entry := range slices.Concat(faults.Catalogue, faults.UserCode) {
		if !strings.Contains(string(page), "`"+string(entry.Kind)+"`") {
			t.Errorf("docs/faults.md lacks %s", entry.Kind)
		}
	}
}
