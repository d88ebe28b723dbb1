package overlay

// Reading the command line of go test.

import (
	"slices"
	"strings"
)

// valueFlags are the flags of go test that may have their value in the next word.
var valueFlags = strings.Fields(`asmflags bench benchtime blockprofile blockprofilerate buildmode compiler count
	covermode coverpkg coverprofile cpu cpuprofile exec fuzz fuzzminimizetime fuzztime gccgoflags gcflags
	installsuffix ldflags list memprofile memprofilerate mod modfile mutexprofile mutexprofilefraction o outputdir
	overlay p parallel pgo pkgdir run shuffle skip tags timeout toolexec trace vet`)

// argument is a flag with its value, or an operand, which has no name.
type argument struct {
	name, value string
	words       []string
}

func parseArguments(words []string) (all []argument) {
	for len(words) > 0 {
		name, value, assigned := strings.Cut(strings.TrimLeft(words[0], "-"), "=")
		length := 1
		switch {
		case !strings.HasPrefix(words[0], "-"):
			name, value = "", words[0]
		case name == "args", name == "": // the rest is for the test
			name, length = "args", len(words)
		case !assigned && len(words) > 1 && slices.Contains(valueFlags, strings.TrimPrefix(name, "test.")):
			value, length = words[1], 2
		}
		all, words = append(all, argument{name, value, words[:length]}), words[length:]
	}
	return all
}

// flag returns the last value that the user gave a flag of the go command.
func (b *build) flag(name string) (value string, given bool) { return lastValue(b.given, name) }

func lastValue(words []string, name string) (value string, given bool) {
	for _, a := range parseArguments(words) {
		if a.name == name {
			value, given = a.value, true
		}
	}
	return value, given
}

func withoutFlag(words []string, name string) (rest []string) {
	for _, a := range parseArguments(words) {
		if a.name != name {
			rest = append(rest, a.words...)
		}
	}
	return rest
}

// packagesOf returns the patterns of the packages that are built. Operands after the first list of
// them are for the test.
func packagesOf(words []string) (patterns []string) {
	for _, a := range parseArguments(words) {
		if a.name == "" {
			patterns = append(patterns, a.value)
		} else if len(patterns) > 0 {
			break
		}
	}
	return patterns
}

// splitQuoted splits as the go command does GOFLAGS: a word that begins with a quote goes on to the
// next such quote, and nothing is escaped.
func splitQuoted(text string) (words []string) {
	for text = strings.TrimSpace(text); text != ""; text = strings.TrimSpace(text) {
		word := strings.Fields(text)[0]
		if quote := text[:1]; quote == `"` || quote == "'" {
			word, text, _ = strings.Cut(text[1:], quote)
		} else {
			text = text[len(word):]
		}
		words = append(words, word)
	}
	return words
}
