package shipped

import (
	"regexp"
	"slices"
	"strings"
)

// A binary gets its GODEBUG defaults from its main module and its main package. For a program in a
// test, those would be the test's.

// ofMachine matches the settings that concern the go command or the real machine.
var ofMachine = regexp.MustCompile(`^(\w+maxprocs|decoratemappings|gotestjsonbuildtext|multipathtcp|netedns0|tracebacklabels|win\w+)=`)

// Settings splits a DefaultGODEBUG into the settings that matter to a simulated program.
func Settings(list string) []string {
	return slices.DeleteFunc(strings.FieldsFunc(list, func(r rune) bool { return r == ',' }), ofMachine.MatchString)
}

// SettingsOf returns those with which a program is built in its own module.
func SettingsOf(program string) ([]string, error) {
	found, err := run[listedPackage]("", nil, "list", "-find", "-json=Dir", "--", program)
	if err != nil {
		return nil, err
	}
	own, err := run[listedPackage](found[0].Dir, []string{"GOPROXY=off"}, "list", "-e", "-find", "-json=DefaultGODEBUG")
	if err != nil {
		return nil, err
	}
	return Settings(own[0].DefaultGODEBUG), nil
}
