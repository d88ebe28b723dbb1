package main

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/gate"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/text/shell"
	"github.com/fencepost-sim/fencepost/internal/core/text/textfile"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/reports"
)

// testdata/released records what release 0.2 accepted and wrote, and a subfolder each later
// release. Never regenerate them.

// releasedLines reads a file of each release. Those after release 0.8 record only what they have
// added, so the caller names the ones that have the file.
func releasedLines(t *testing.T, name string, extendedBy ...string) (lines []string) {
	t.Helper()
	releases := []string{".", "0182653d", "8f79ceb7", "9163689b", "e135b990", "1858921c", "8bad2db9"}
	for _, release := range append(releases, extendedBy...) {
		text, err := textfile.Read(filepath.Join("testdata/released", release, name), textfile.Plan)
		if err != nil {
			t.Fatal(err)
		}
		for _, line := range textfile.Lines(text) {
			lines = append(lines, line)
		}
	}
	return lines
}

func TestReleasedExitCodesAndJSONFields(t *testing.T) {
	lines, dir := releasedLines(t, "commands.txt", "70830611"), t.TempDir()
	if err := os.CopyFS(dir, os.DirFS("testdata/released")); err != nil {
		t.Fatal(err)
	}
	t.Chdir(dir)
	for _, line := range lines {
		columns := strings.Split(line, "|")
		exit, out, problems := simrun(strings.Fields(columns[0])...)
		if strconv.Itoa(exit) != strings.TrimSpace(columns[1]) {
			t.Errorf("simrun %s: exit %d, want%s: %s", columns[0], exit, columns[1], problems)
		}
		for _, field := range strings.Fields(columns[2]) {
			if !hasField([]byte(out), strings.Split(field, ".")[1:]) {
				t.Errorf("simrun %s: no field %s", columns[0], field)
			}
		}
	}
}

func hasField(value json.RawMessage, path []string) bool {
	var list []json.RawMessage
	var object map[string]json.RawMessage
	switch {
	case len(path) == 0:
		return value != nil
	case json.Unmarshal(value, &list) == nil:
		return slices.ContainsFunc(list, func(v json.RawMessage) bool { return hasField(v, path) })
	}
	return json.Unmarshal(value, &object) == nil && hasField(object[path[0]], path[1:])
}

func TestReleasedFieldsOfResults(t *testing.T) {
	for _, release := range []string{"2dcb4231", "87a66d5b", "c1d4c9e5", "654910a6", "202f21d9"} {
		text, err := textfile.Read(filepath.Join("testdata/released", release, "results-json.txt"), textfile.Plan)
		if err != nil {
			t.Fatal(err)
		}
		for _, field := range textfile.Lines(text) {
			if !encodesField(reflect.TypeFor[reports.Result](), strings.Split(field, ".")[1:]) {
				t.Errorf("the field %s of %s is gone", field, release)
			}
		}
	}
}

// encodesField is hasField for a type, so it also sees the fields that a result leaves empty.
func encodesField(of reflect.Type, path []string) bool {
	if len(path) == 0 {
		return true
	}
	switch of.Kind() {
	case reflect.Slice, reflect.Pointer:
		return encodesField(of.Elem(), path)
	case reflect.Struct:
		return slices.ContainsFunc(reflect.VisibleFields(of), func(field reflect.StructField) bool {
			name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
			return name == path[0] && encodesField(field.Type, path[1:])
		})
	}
	return false
}

func TestReleasedFaultAndPointNames(t *testing.T) {
	for _, kind := range releasedLines(t, "faults.txt", "87a66d5b", "c1d4c9e5", "654910a6", "202f21d9") {
		if _, known := faults.Lookup(faults.Kind(kind)); !known {
			t.Errorf("fault %s is gone", kind)
		}
	}
	points := slices.Clone(protocol.UserSteps)
	for _, step := range protocol.Steps() {
		points = append(points, string(step.Point))
	}
	for _, point := range releasedLines(t, "points.txt") {
		if !slices.Contains(points, point) {
			t.Errorf("injection point %s is gone", point)
		}
	}
}

func TestReleasedFlags(t *testing.T) {
	for _, line := range releasedLines(t, "flags.txt", "70830611", "87a66d5b") {
		name, flags, _ := strings.Cut(line, ":")
		defined := findCommand(strings.Fields(name)[1:]).newCall().flags
		for _, flag := range strings.Fields(flags) {
			if defined.Lookup(flag) == nil {
				t.Errorf("%s --%s is gone", name, flag)
			}
		}
	}
}

func TestReleasedGateFiles(t *testing.T) {
	for _, name := range []string{"init.yaml", "every-key.yaml", "9163689b/init.yaml", "e135b990/init.yaml", "1858921c/init.yaml", "8bad2db9/init.yaml"} {
		if _, err := gate.Read("testdata/released/"+name, gateCommands); err != nil {
			t.Error(err)
		}
	}
}

func TestRunsOfOtherBuildsAreShownAndJudgedAnew(t *testing.T) {
	dir := t.TempDir()
	old := filepath.Join(dir, "index.txt")
	const fixture = "../../reports/testdata/released/crash-after-side-effect.2.txt.gz"
	if exit, out := sh(t, "(gzip -dc "+fixture+"; echo) >"+shell.Quote(old)); exit != 0 {
		t.Fatal(out)
	}
	for want, args := range map[string][]string{
		"another build saved this run": {"replay", old},
		"after step 300 of ":           {"replay", old, "--at", "300", "--report", t.TempDir()},
		"holds     index":              {"report", dir},
	} {
		if exit, out, problems := simrun(args...); exit != exitHolds || !strings.Contains(out, want) {
			t.Errorf("%q: exit %d, %s%s", args, exit, out, problems)
		}
	}
	if page, err := os.ReadFile(filepath.Join(dir, "index-2.html")); !bytes.Contains(page, []byte("0d3cdf53")) {
		t.Errorf("the page is not of the saved journal: %v", err)
	}
}

func TestTheSameBuildMustRepeatItsRun(t *testing.T) {
	exit, _, problems := simrun("replay", saved(t, t.TempDir(), "no-faults"), "--mutant", "publish-stores-nothing")
	if exit != exitViolated || !strings.Contains(problems, "the runs differ at step") {
		t.Errorf("exit %d, %s", exit, problems)
	}
}
