package main

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

const tagged = "//go:build " + integrationTag + "\n\n"

func file(text string) *fstest.MapFile { return &fstest.MapFile{Data: []byte(text)} }

func sample() fstest.MapFS {
	return fstest.MapFS{
		"go.mod":               file("module m"),
		gateFile:               file("# a comment\na TestNamed # another\n"),
		"a/plain_test.go":      file("package a\nfunc TestMain() {}\nfunc TestPlain() {}\nfunc Testify() {}\nfunc ExampleQuiet() {}"),
		"a/tagged_test.go":     file(tagged + "package a\nfunc TestNamed() {}\nfunc TestOther() {}"),
		"a/race_test.go":       file("//go:build race\n\npackage a\nfunc TestRace() {}"),
		"a/a_windows_test.go":  file("package a\nfunc TestWindows() {}"),
		"a/testdata/a_test.go": file("package a\nfunc TestFixture() {}"),
		"b/b_test.go":          file(tagged + "package b\nimport \"m/internal/testutil/long\"\nfunc Example() {\n// Output: 1\n}"),
		"nested/go.mod":        file("module n"),
		"nested/c/c_test.go":   file("package c\nfunc TestNested() {}"),
	}
}

func TestARequestSelectsItsTests(t *testing.T) {
	log := fstest.MapFS{"step/1.json": file(`{"Action":"pass","Package":"m/a","Test":"TestOther"}
{"Action":"pass","Package":"m/a","Test":"TestNamed/row"}
{"Action":"fail","Package":"m/a","Test":"TestNamed"}
{"Action":"pass","Package":"m/b","Test":"TestPlain"}
{"Action":"skip","Package":"m/b","Test":"Example"}
{"Action":"pass","Package":"n/c","Te`)}
	for _, c := range []struct {
		request request
		logs    fstest.MapFS
		want    string
	}{
		{request{set: "gate"}, log, "stock . ^(TestNamed)$ m/a"},
		{request{set: "integration"}, nil, "stock . ^(Example|TestOther)$ m/a m/b; stock nested ^(TestNested)$ n/c"},
		{request{set: "integration", simulated: "./b", except: "nested"}, nil, "patched . ^(Example)$ m/b; stock . ^(TestOther)$ m/a"},
		{request{set: "integration", list: true}, log, "b Example; nested/c TestNested"},
		{request{set: "integration", list: true, skipsDo: true}, log, "nested/c TestNested"},
		{request{set: "slow", list: true}, nil, "b Example; nested/c TestNested"},
		{request{set: "slow", list: true, part: "./b"}, nil, "b Example"},
		{request{set: "all", list: true}, log, "a TestPlain; a TestRace; b Example; nested/c TestNested"},
	} {
		lines, err := c.request.answer(sample(), c.logs)
		if got := strings.Join(lines, "; "); got != c.want || err != nil {
			t.Errorf("%+v: got %q and %v, want %q", c.request, got, err, c.want)
		}
	}
}

func TestBadRequestsAreRefused(t *testing.T) {
	for _, r := range []request{{set: "typo"}, {set: "slow", part: "a"}, {set: "slow", part: "3/2"}, {set: "slow", part: "0/2"}} {
		if lines, err := r.answer(sample(), fstest.MapFS{}); err == nil {
			t.Errorf("%+v: got %q", r, lines)
		}
	}
	renamed := sample()
	renamed[gateFile] = file("a TestGone")
	if _, err := (request{set: "gate"}).answer(renamed, fstest.MapFS{}); err == nil || !strings.Contains(err.Error(), "TestGone") {
		t.Errorf("a name that no test has: %v", err)
	}
}

// This also fails if the gate names a test that the repository lacks.
func TestThePartsHaveEachTestOfTheRepositoryOnce(t *testing.T) {
	tests, err := findTests(os.DirFS("../../.."))
	if err != nil || len(tests) < 1000 {
		t.Fatal(len(tests), err)
	}
	var joined []test
	for index := 1; index <= 7; index++ {
		part, err := partOf(tests, fmt.Sprintf("%d/7", index))
		if err != nil {
			t.Fatal(err)
		}
		joined = append(joined, part...)
	}
	if !slices.Equal(joined, tests) {
		t.Errorf("the parts have %d of %d tests", len(joined), len(tests))
	}
}
