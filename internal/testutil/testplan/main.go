// Command testplan prints the tests that a step of CI has yet to run. It finds tests in the source,
// and their results in logs of "go test -json". So a step can be split and resumed, and a test that
// was renamed or skipped never counts as passed.
//
// Each line of its output is one command: "stock" or "patched" for the runtime, the folder of a
// module, a pattern for -run, and packages.
package main

import (
	"cmp"
	"flag"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
)

// request is what the command line asks for.
type request struct {
	set       string // a key of sets
	part      string // "I/N", a folder, or "" for everything
	results   string // the folder of the logs
	simulated string // the folders that need the patched runtime
	except    string // folders to leave out, with all below them
	skipsDo   bool   // a skipped test counts as done
	list      bool   // print a test on each line, in place of commands
}

func main() {
	var r request
	flag.StringVar(&r.set, "set", "", "gate, integration, slow or all")
	flag.StringVar(&r.part, "part", "", "I/N for one of N parts, or a folder")
	flag.StringVar(&r.results, "results", "", "the folder with the logs of go test -json")
	flag.StringVar(&r.simulated, "simulated", "", "the packages that need the patched runtime")
	flag.StringVar(&r.except, "except", "", "folders to leave out")
	flag.BoolVar(&r.skipsDo, "skips-do", false, "count a skipped test as done")
	flag.BoolVar(&r.list, "list", false, "print one test on each line")
	flag.Parse()
	lines, err := r.answer(os.DirFS("."), os.DirFS(r.results))
	if err != nil {
		fmt.Fprintln(os.Stderr, "testplan:", err)
		os.Exit(2)
	}
	for _, line := range lines {
		fmt.Println(line)
	}
}

// sets says which tests belong to each step. The gate checks its own tests, so "all" lacks them.
var sets = map[string]func(test) bool{
	"gate":        func(t test) bool { return t.inGate },
	"integration": func(t test) bool { return t.integration && !t.inGate && !t.otherBuild },
	"slow":        func(t test) bool { return t.slowPackage && !t.otherBuild },
	"all":         func(t test) bool { return !t.inGate },
}

func (r request) answer(repository, logs fs.FS) ([]string, error) {
	belongs, ok := sets[r.set]
	if !ok {
		return nil, fmt.Errorf("unknown set %q", r.set)
	}
	tests, err := findTests(repository)
	if err != nil {
		return nil, err
	}
	tests = slices.DeleteFunc(tests, func(t test) bool { return !belongs(t) || isBelow(t.folder, r.except) })
	tests, err = partOf(tests, r.part)
	if err != nil {
		return nil, err
	}
	done, err := readResults(logs, r.skipsDo)
	if err != nil {
		return nil, err
	}
	tests = slices.DeleteFunc(tests, func(t test) bool { return done[t.testID] })
	if !r.list {
		return commands(tests, strings.Fields(r.simulated)), nil
	}
	var lines []string
	for _, t := range tests {
		lines = append(lines, t.folder+" "+t.name)
	}
	return lines, nil
}

func isBelow(folder, parents string) bool {
	return slices.ContainsFunc(strings.Fields(parents), func(parent string) bool {
		return strings.HasPrefix(folder+"/", path.Clean(parent)+"/")
	})
}

// partOf selects a folder, or the I-th of N ranges. Neighbours stay together, so that a part builds
// few packages.
func partOf(tests []test, part string) ([]test, error) {
	var index, count int
	if _, err := fmt.Sscanf(cmp.Or(part, "1/1"), "%d/%d", &index, &count); err != nil {
		tests = slices.DeleteFunc(tests, func(t test) bool { return t.folder != path.Clean(part) })
	} else if 1 <= index && index <= count {
		tests = tests[len(tests)*(index-1)/count : len(tests)*index/count]
	} else {
		tests = nil
	}
	if len(tests) == 0 {
		return nil, fmt.Errorf("%q selects no test; give I/N, or the folder of a package", part)
	}
	return tests, nil
}

// commands joins the tests of each module and runtime, so that their packages run side by side.
func commands(tests []test, simulated []string) (lines []string) {
	groups := map[string][]test{}
	for _, t := range tests {
		runtime := "stock"
		if slices.Contains(simulated, "./"+t.folder) {
			runtime = "patched"
		}
		key := runtime + " " + t.module
		groups[key] = append(groups[key], t)
	}
	for _, key := range slices.Sorted(maps.Keys(groups)) {
		var names, packages []string
		for _, t := range groups[key] {
			names = append(names, t.name)
			packages = append(packages, t.importPath)
		}
		slices.Sort(names)
		pattern := "^(" + strings.Join(slices.Compact(names), "|") + ")$"
		lines = append(lines, key+" "+pattern+" "+strings.Join(slices.Compact(packages), " "))
	}
	return lines
}
