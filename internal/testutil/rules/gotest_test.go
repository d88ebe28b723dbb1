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
	except   []string          // packages that tagged_but leaves out
	flags    map[string]string // by name, without "-" or "-test."
	// variables are those that the command's line sets, as NAME=VALUE.
	variables string
	// onlyTagged is set if the command may leave out the tests that lack integrationTag.
	onlyTagged bool
}

var (
	// "suite" is the wrapper of "go test" in .ci/mongodb. "-test.v" follows a compiled test binary.
	commandLine = regexp.MustCompile(`(?:\(cd (\S+) && )?((?:\w+=\S+ )*)` +
		"(?:\\bgo (?:-C (\\S+) )?test |(?:go run )?\\S*simrun\"? test |go run \\./cmd/simtest |\\bsuite \"[^\"]*\" | (-test\\.v) )([^`\n]*)")
	assignment = regexp.MustCompile(`(?m)^(\w+)='([^']*)'$`)
	shellWord  = regexp.MustCompile(`'[^']*'|"[^"]*"|[^\s'"()]+`)
	taggedBut  = regexp.MustCompile(`\$\(tagged_but ([^)]*)\)`)
	slowRow    = regexp.MustCompile(`(?m)^(?:\d+|\?) +(stock|patched) +(\S+)$`)
	braces     = regexp.MustCompile(`^(.*)\{(.*)\}$`)
)

// testCommands returns the commands in a file. In a page, "." is the page's folder. A page
// beside a go.mod runs all of its commands there.
func testCommands(repository fs.FS, file, text string) (commands []testCommand) {
	text = strings.ReplaceAll(text, "\\\n", " ")
	common, _ := fs.ReadFile(repository, ".ci/common") // a repository in a test may lack it
	for _, variable := range assignment.FindAllStringSubmatch(text+"\n"+string(common), -1) {
		text = strings.ReplaceAll(text, "$"+variable[1], strings.ReplaceAll(variable[2], "\n", " "))
	}
	var compiled testCommand
	for _, match := range commandLine.FindAllStringSubmatch(text, -1) {
		folder, here := match[1]+match[3], path.Dir(file)
		if strings.Contains(folder, "$") { // a row of a table, or a module that the script has written
			continue
		} else if folder != "" {
			here = folder
		} else if _, err := fs.Stat(repository, path.Join(here, "go.mod")); err == nil && here != "." {
			folder = here
		}
		command := parseArguments(taggedBut.ReplaceAllString(match[5], "./..."), folder, here)
		command.text, command.variables = strings.TrimSpace(match[0]), match[2]
		if except := taggedBut.FindStringSubmatch(match[5]); except != nil {
			command.except = parseArguments(except[1], folder, here).packages
			command.onlyTagged = true
		}
		if command.flags["run"] == "$(tagged_tests)" {
			delete(command.flags, "run")
			command.onlyTagged = true
		}
		if match[4] != "" {
			command.packages = compiled.packages
			command.flags["tags"] = strings.Join(compiled.buildTags(), ",")
		} else if len(command.packages) == 0 && folder != "" {
			command.packages = []string{folder}
		}
		if _, ok := command.flags["c"]; ok {
			compiled = command
		}
		commands = append(commands, command)
	}
	return commands
}

// slowCommands returns what ".ci/long slow" runs for the rows of its table.
func slowCommands(repository fs.FS) (commands []testCommand) {
	table, _ := fs.ReadFile(repository, ".ci/slow-packages") // without it, its tests are reported
	for _, row := range slowRow.FindAllStringSubmatch(string(table), -1) {
		command := testCommand{text: "go test ", packages: []string{row[2]}, variables: "LONG_TESTS=all CGO_ENABLED=0"}
		command.flags = map[string]string{"tags": integrationTag}
		if row[1] == "patched" {
			command.text = "simrun test "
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
