//go:build fencepost_integration

package main

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
)

func TestEachFindingOfAnApplicationIsInEachReport(t *testing.T) {
	t.Cleanup(func() { os.RemoveAll("testdata/application/testdata") }) // the plans that the gate keeps
	folder := t.TempDir()
	exit, out, stderr := simrun("gate", writeGateFile(t, "tests: {packages: [./testdata/application]}"), "--report", folder)
	if exit != exitViolated {
		t.Fatalf("exit %d, %s\n%s", exit, stderr, out)
	}
	report := func(name string) string { return readFile(t, filepath.Join(folder, name)) }
	for _, name := range []string{"POST /welcome loses POST mail.example/welcome", "POST /invoice loses POST mail.example/invoice"} {
		wantParts(t, report("results.json"), `"finding": "`+name, `"known": "`+name)
		for _, text := range []string{out, report("junit.xml"), report("results.sarif")} {
			wantParts(t, text, name)
		}
	}
	fingerprints := regexp.MustCompile(`(?s)"partialFingerprints": \{.*?\}`).FindAllString(report("results.sarif"), -1)
	if len(fingerprints) != 3 || len(slices.Compact(fingerprints)) != 3 {
		t.Errorf("want three alerts, got %s", fingerprints)
	}
	for name, order := range map[string]string{
		"results.sarif": `"level": "error".*"level": "error".*"level": "warning"`,
		"results.json":  `"class": "told success".*"class": "told success".*"class": "at least once",\s*"is_minor": true`,
	} {
		if !regexp.MustCompile("(?s)" + order).MatchString(report(name)) {
			t.Errorf("%s lacks %s", name, order)
		}
	}
}
