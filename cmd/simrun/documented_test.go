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

// documentedCommands returns the simrun command lines in all Markdown files.
func documentedCommands(t *testing.T) (lines []string) {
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

// shellWords splits a line like a shell, with as much quoting as the docs use.
func shellWords(line string) (words []string) {
	for _, match := range regexp.MustCompile(`'([^']*)'|"([^"]*)"|(\S+)`).FindAllStringSubmatch(line, -1) {
		words = append(words, match[1]+match[2]+match[3])
	}
	return words
}

// TestTheDocumentedCommandsWork runs the fast commands in a temporary folder, and only parses the
// rest. One line saves a run that others replay.
func TestTheDocumentedCommandsWork(t *testing.T) {
	lines := documentedCommands(t)
	t.Chdir(t.TempDir())
	for _, line := range lines {
		words := shellWords(line)
		var err error
		switch words[0] {
		case "list", "help", "--help", "completion", "--scenario", "replay":
			var stderr bytes.Buffer
			if exit := run(words, &bytes.Buffer{}, &stderr); exit != exitHolds {
				t.Errorf("%s: exit %d, %s", line, exit, stderr.String())
			}
		default:
			err = parseLine(words)
		}
		if err != nil {
			t.Errorf("%s: %v", line, err)
		}
	}
}

func TestTyposGetSuggestions(t *testing.T) {
	for line, want := range map[string]string{
		"exlpore":                           "Did you mean this?\n\texplore",
		"--scenario crash-after-sideeffect": "did you mean crash-after-side-effect?",
		"--scenaro no-faults":               "did you mean --scenario?",
		"--scenario crash-after": "did you mean crash-after-side-effect or crash-after-history-success " +
			"or crash-after-history-error? \"simrun list\"",
		"explore --strateg random": "did you mean --strategy?",
	} {
		var stderr bytes.Buffer
		if exit := run(strings.Fields(line), &bytes.Buffer{}, &stderr); exit != exitUsage || !strings.Contains(stderr.String(), want) {
			t.Errorf("%s: %d, %s", line, exit, stderr.String())
		}
	}
	if got := suggestion("somethingelse", scenarioNames()); got != "" {
		t.Errorf("no name is similar, but got the suggestion %q", got)
	}
}

func TestShellCompletesScenarioNames(t *testing.T) {
	if _, out, stderr := simrun("__complete", "--scenario", "crash"); !strings.Contains(out, "\ncrash-after-side-effect\n") {
		t.Error(out, stderr)
	}
}

// parseLine checks a command line without running it.
func parseLine(words []string) error {
	cmd, line, err := newRoot().Find(commandFirst(words))
	switch {
	case err != nil || !cmd.HasParent():
		return errors.New("there is no such command")
	case cmd.DisableFlagParsing:
		return nil
	}
	return parse(cmd, line)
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
