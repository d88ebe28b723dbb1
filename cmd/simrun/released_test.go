package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/textfile"
)

// testdata/released records what 8c02526 accepted and wrote. Never regenerate it.

func releasedLines(t *testing.T, name string) (lines []string) {
	t.Helper()
	text, err := textfile.Read(filepath.Join("testdata/released", name), textfile.Plan)
	if err != nil {
		t.Fatal(err)
	}
	for _, line := range textfile.Lines(text) {
		lines = append(lines, line)
	}
	return lines
}

func TestReleasedExitCodesAndJSONFields(t *testing.T) {
	lines, dir := releasedLines(t, "commands.txt"), t.TempDir()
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

func TestReleasedFaultAndPointNames(t *testing.T) {
	for _, kind := range releasedLines(t, "faults.txt") {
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
