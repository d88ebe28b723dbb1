//go:build fencepost_integration

package main

import (
	"os"
	"path/filepath"
	"regexp"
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
	if len(fingerprints) != 2 || fingerprints[0] == fingerprints[1] {
		t.Errorf("want two alerts, got %s", fingerprints)
	}
}
