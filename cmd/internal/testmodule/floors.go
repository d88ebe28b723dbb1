package testmodule

// What decides that a dependency must be newer than the application ships it: a known floor, or
// else the compiler's errors.

import (
	"context"
	"encoding/json"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/shipped"
)

// floor is the oldest release of a module with which a package that the tests link compiles.
type floor struct {
	module, version string
	// importer is that package, and user its name for messages.
	importer, user string
}

// floors needs no row for pgx v5, or for the x/text and uuid of its time.
var floors = []floor{
	{"golang.org/x/sys", "v0.22.0", "modernc.org/sqlite/lib", "the stand-in for SQLite"},
	{"github.com/alicebob/miniredis/v2", "v2.40.0", fencepost + "/simtest/simredis", "package simredis"},
}

func (f floor) isAbove(d shipped.Difference) bool {
	return f.module == d.Path && isOlder(d.Shipped, f.version)
}

func isBelowAFloor(d shipped.Difference) bool {
	return slices.ContainsFunc(floors, func(f floor) bool { return f.isAbove(d) })
}

// floorAbove returns the floor that keeps a dependency from being held. An importer that the
// application ships itself is held too, and so sets none.
func floorAbove(d shipped.Difference, all linked, ships func(module string) bool) (floor, bool) {
	for _, f := range floors {
		importer, isLinked := all[f.importer]
		if f.isAbove(d) && isLinked && !ships(importer.Module.Path) {
			return f, true
		}
	}
	return floor{}, false
}

// isOlder compares a version with a release. This command imports only the standard library.
func isOlder(version, release string) bool {
	numbersOf := func(text string) (numbers []int) {
		text, _, _ = strings.Cut(strings.TrimPrefix(text, "v"), "+")
		text, _, isPrerelease := strings.Cut(text, "-")
		for part := range strings.SplitSeq(text, ".") {
			number, _ := strconv.Atoi(part) // the go command has checked it
			numbers = append(numbers, number)
		}
		if !isPrerelease {
			numbers = append(numbers, 1)
		}
		return numbers
	}
	return slices.Compare(numbersOf(version), numbersOf(release)) < 0
}

// linked has packages by their import paths. One that no module provides has no Dir.
type linked map[string]linkedPackage

type linkedPackage struct {
	ImportPath, Name, Dir string
	Imports               []string
	Module                version
}

// linked lists what the tests and some packages import, directly or not.
func (m module) linked(ctx context.Context, packages ...string) (linked, error) {
	list := []string{"list", "-e", "-deps", "-json=ImportPath,Name,Dir,Imports,Module"}
	all := linked{}
	text, err := goIn(ctx, m.folder, slices.Concat(list, []string{"-test", "./..."})...)
	if err == nil && len(packages) > 0 {
		var more string
		more, err = goIn(ctx, m.folder, slices.Concat(list, packages)...)
		text += more
	}
	for decoder := json.NewDecoder(strings.NewReader(text)); err == nil && decoder.More(); {
		var p linkedPackage
		err = decoder.Decode(&p)
		all[p.ImportPath] = p
	}
	return all, err
}

// culprits has the modules to raise, each with the reason.
type culprits map[string]string

// lacking blames the held modules whose versions do not have a package yet.
func (all linked) lacking(held []string) culprits {
	blamed := culprits{}
	for path, p := range all {
		for _, module := range held {
			if p.Dir == "" && strings.HasPrefix(path, module+"/") {
				blamed[module] = "the tests link a package that your version lacks"
			}
		}
	}
	return blamed
}

// failedPackage matches the line that precedes the compiler's errors in a package.
var failedPackage = regexp.MustCompile(`(?m)^# (.+)$`)

// blame names the held modules that the compiler's errors may be due to. If the errors of a package
// mention none, it takes all that the package imports.
func (all linked) blame(compilerErrors string, held []string) culprits {
	blamed := culprits{}
	errorsByPackage := failedPackage.Split(compilerErrors, -1)[1:]
	for i, header := range failedPackage.FindAllStringSubmatch(compilerErrors, -1) {
		name, _, _ := strings.Cut(header[1], " ")
		for _, module := range all.suspects(all[header[1]], errorsByPackage[i], held) {
			blamed[module] = name + " does not compile with your version"
		}
	}
	return blamed
}

func (all linked) suspects(failed linkedPackage, errorText string, held []string) []string {
	if slices.Contains(held, failed.Module.Path) { // it is too old for a module that was raised
		return []string{failed.Module.Path}
	}
	var imported, mentioned []string
	for _, path := range failed.Imports {
		p := all[path]
		if !slices.Contains(held, p.Module.Path) {
			continue
		}
		imported = append(imported, p.Module.Path)
		if regexp.MustCompile(`[ (*\]]` + p.Name + `\.\p{Lu}`).MatchString(errorText) {
			mentioned = append(mentioned, p.Module.Path)
		}
	}
	if len(mentioned) == 0 {
		return imported
	}
	return mentioned
}
