package rules

// This file finds the "go test" commands in scripts and pages.

import (
	"io/fs"
	"path"
	"regexp"
	"strings"
)

// testCommand is a command line that runs tests.
type testCommand struct {
	text     string
	packages []string          // relative to the repository; may end in "..."
	flags    map[string]string // by name, without "-" or "-test."
}

var (
	// "suite" is the wrapper of "go test" in .ci/mongodb. "-test.v" follows a compiled test binary.
	commandLine = regexp.MustCompile(`(?:\(cd (\S+) && \S*)?` +
		"(?:\\bgo (?:-C (\\S+) )?test |simrun\"? test |\\bsuite \"[^\"]*\" | (-test\\.v) )([^`\n]*)")
	assignment = regexp.MustCompile(`(?m)^(\w+)='([^']*)'$`)
	shellWord  = regexp.MustCompile(`'[^']*'|"[^"]*"|[^\s'"()]+`)
	braces     = regexp.MustCompile(`^(.*)\{(.*)\}$`)
)

// testCommands returns the commands in a file. In a page, "." is the page's folder. A page
// beside a go.mod runs all of its commands there.
func testCommands(repository fs.FS, file, text string) (commands []testCommand) {
	text = strings.ReplaceAll(text, "\\\n", " ")
	for _, variable := range assignment.FindAllStringSubmatch(text, -1) {
		text = strings.ReplaceAll(text, "$"+variable[1], variable[2])
	}
	var compiled []string
	for _, match := range commandLine.FindAllStringSubmatch(text, -1) {
		folder, here := match[1]+match[2], path.Dir(file)
		if folder != "" {
			here = folder
		} else if _, err := fs.Stat(repository, path.Join(here, "go.mod")); err == nil && here != "." {
			folder = here
		}
		command := parseArguments(match[4], folder, here)
		command.text = strings.TrimSpace(match[0])
		if match[3] != "" {
			command.packages = compiled
		} else if len(command.packages) == 0 && folder != "" {
			command.packages = []string{folder}
		}
		if _, ok := command.flags["c"]; ok {
			compiled = command.packages
		}
		commands = append(commands, command)
	}
	return commands
}

func parseArguments(line, folder, here string) testCommand {
	command := testCommand{flags: map[string]string{}}
	pending := "" // the flag whose value may come next
	for _, word := range shellWord.FindAllString(line, -1) {
		if strings.ContainsAny(word[:1], "#>|&;") || word == "-->" {
			break
		}
		word = strings.Trim(word, `'"`)
		flag := pending
		pending = ""
		switch {
		case word == ".":
			command.packages = append(command.packages, here)
		case strings.HasPrefix(word, "./"):
			for _, name := range expandBraces(word) {
				command.packages = append(command.packages, path.Join(folder, name))
			}
		case strings.HasPrefix(word, "-"):
			name, value, _ := strings.Cut(strings.TrimPrefix(word[1:], "test."), "=")
			if command.flags[name] = value; value == "" {
				pending = name
			}
		case flag != "":
			command.flags[flag] = word
		}
	}
	return command
}

func expandBraces(word string) (words []string) {
	parts := braces.FindStringSubmatch(word)
	if parts == nil {
		return []string{word}
	}
	for last := range strings.SplitSeq(parts[2], ",") {
		words = append(words, parts[1]+last)
	}
	return words
}
