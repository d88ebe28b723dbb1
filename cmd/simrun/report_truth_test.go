package main

import (
	"context"
	"html"
	"io"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/reports"
)

var (
	commandOfPage  = regexp.MustCompile(`<div id="again">\s*<pre>[^<]*simrun ([^<]*)</pre>`)
	verdictOfPage  = regexp.MustCompile(`class="verdict">([^<]*)`)
	timesInIndex   = regexp.MustCompile(`<span>(\d+)×, in`)
	timesInSummary = regexp.MustCompile(`(\d+) violations`)
)

func TestTheReportOfAMutantsSearchAgreesWithTheTerminal(t *testing.T) {
	t.Parallel()
	report, saved := t.TempDir(), t.TempDir()
	exit, out, stderr := simrun("explore", "--runs", "20", "--seed", "3", "--mutant", "failure-as-success",
		"--save", saved, "--report", report)
	if exit != exitViolated {
		t.Fatal(exit, out, stderr)
	}
	wantParts(t, out, "the mutant failure-as-success was planted in every run, and is killed", ": success, despite handler_error")
	wantParts(t, readFile(t, filepath.Join(report, "index.html")), "The mutant failure-as-success is killed")
	shown := 0
	for _, match := range timesInIndex.FindAllStringSubmatch(readFile(t, filepath.Join(report, "index.html")), -1) {
		times, _ := strconv.Atoi(match[1])
		shown += times
	}
	if counted := timesInSummary.FindStringSubmatch(out)[1]; strconv.Itoa(shown) != counted || shown < 2 {
		t.Errorf("the index has %d violations, and the terminal %s", shown, counted)
	}

	pages, _ := filepath.Glob(filepath.Join(report, "*-*.html"))
	if !strings.Contains(strings.Join(pages, " "), "crash-") {
		t.Fatalf("no crash window has an example: %v", pages)
	}
	for _, path := range pages {
		page := readFile(t, path)
		command := commandOfPage.FindStringSubmatch(page)
		if command == nil || !strings.Contains(page, `href="index.html"`) {
			t.Fatalf("%s lacks its command, or the link to its index", path)
		}
		wantParts(t, page, "with the mutant failure-as-success")
		exit, out, stderr := simrun(strings.Fields(html.UnescapeString(command[1]))...)
		if fails := strings.Contains(page, `<body class="violated"`); fails != (exit == exitViolated) || stderr != "" {
			t.Errorf("%s: exit %d, %s\n%s", command[1], exit, stderr, out)
		}
	}

	files, _ := filepath.Glob(filepath.Join(saved, "*.txt"))
	exit, out, stderr = simrun("replay", files[0]) // without --mutant
	if exit != exitViolated {
		t.Fatal(exit, out, stderr)
	}
	wantInOrder(t, out, "steps are the same", "lead to the violation", "handler starts: E", "--mutant failure-as-success")
	if !regexp.MustCompile(`FAIL .*\bE\d`).MatchString(out) {
		t.Errorf("no violation names its event as the timeline does:\n%s", out)
	}
	for _, file := range files {
		wantPageLeadsWithItsViolation(t, file)
	}

	simrun("report", saved)
	name := strings.TrimSuffix(filepath.Base(files[0]), ".txt") + ".html"
	wantParts(t, readFile(t, filepath.Join(saved, "index.html")), "The mutant failure-as-success is killed",
		`<details open><summary>All results`, `href="`+name+`"`, `.html">Show the run</a>`)
	wantParts(t, readFile(t, filepath.Join(saved, name)), "with the mutant failure-as-success")
	wantCardsOpenTheirInvariants(t, saved)
}

// wantPageLeadsWithItsViolation checks a saved run under a name that does not have its invariant.
func wantPageLeadsWithItsViolation(t *testing.T, saved string) {
	t.Helper()
	name, text := filepath.Base(saved), readFile(t, saved)
	id := strings.Split(name, "-")[1]
	wantParts(t, text, "\nviolation "+id+"\n")
	report := t.TempDir()
	simrun("replay", planFile(t, text), "--report", report)
	verdict := verdictOfPage.FindStringSubmatch(readFile(t, filepath.Join(report, "index.html")))
	if verdict == nil || !strings.Contains(verdict[1], id+" ") {
		t.Errorf("%s was saved for %s, and its page says %q", name, id, verdict)
	}
}

// wantCardsOpenTheirInvariants checks the report of saved runs, each of which can violate several.
func wantCardsOpenTheirInvariants(t *testing.T, report string) {
	t.Helper()
	cards := regexp.MustCompile(`(?s)<h3>(I\d+) .*?class="button" href="([^"]+)"`).FindAllStringSubmatch(readFile(t, filepath.Join(report, "index.html")), -1)
	for _, card := range cards {
		verdict := verdictOfPage.FindStringSubmatch(readFile(t, filepath.Join(report, card[2])))
		if verdict == nil || !strings.Contains(verdict[1], card[1]+" ") {
			t.Errorf("the card of %s opens %s, which says %q", card[1], card[2], verdict)
		}
	}
	if len(cards) == 0 {
		t.Error("the index has no card")
	}
}

func TestAnInterruptedSearchIsNoPassAndWritesNoExamples(t *testing.T) {
	t.Parallel()
	folder := t.TempDir()
	search, err := parseExplore([]string{"--runs", "100000", "--save", t.TempDir(), "--report", folder})
	if err != nil {
		t.Fatal(err)
	}
	ctx, interrupt := context.WithCancel(t.Context())
	interrupt()
	if holds, err := search.Run(ctx, io.Discard, io.Discard); holds || err != nil {
		t.Fatal(holds, err)
	}
	wantVerdict(t, folder, reports.Failed, "it was interrupted")
	if pages := pagesIn(folder); len(pages) > 0 {
		t.Errorf("it has written %v", pages)
	}
}

func TestTheAccountOfAStalledHeartbeatHasTheRefusedResult(t *testing.T) {
	folder := t.TempDir()
	if exit, out, stderr := simrun("--scenario", "heartbeat-stall", "--report", folder); exit != exitHolds {
		t.Fatal(exit, out, stderr)
	}
	wantInOrder(t, readFile(t, filepath.Join(folder, "index.html")),
		"What happened", "worker_lost", "its success was fenced out", "attempt 2", "The guarantees")
}

func TestTheReportOfAMutantSaysThatItWasKilled(t *testing.T) {
	folder := t.TempDir()
	simrun("mutants", "--only", "publish-stores-nothing", "--report", folder)
	index := readFile(t, filepath.Join(folder, "index.html"))
	wantParts(t, index, "1 of 1 mutant killed.", "Killed by I")
	wantNone(t, index, "nothing was violated")
}

func TestTheReportOfTheTableLeadsToEachRun(t *testing.T) {
	folder := t.TempDir()
	if exit, out, stderr := simrun("table", "--report", folder); exit != exitHolds {
		t.Fatal(exit, out, stderr)
	}
	index := readFile(t, filepath.Join(folder, "index.html"))
	rows := regexp.MustCompile(`href="([\w-]+\.html)">[\w-]+</a></th><td`).FindAllStringSubmatch(index, -1)
	if len(rows) != 7 {
		t.Fatalf("the table has %d rows", len(rows))
	}
	for _, row := range rows {
		wantParts(t, readFile(t, filepath.Join(folder, row[1])), `href="index.html"`)
	}
	page := readFile(t, filepath.Join(folder, "crash-after-side-effect.html"))
	wantInOrder(t, page, "What happened", "SIDE EFFECT", "FAULT", "SIDE EFFECT", "happened 2 times",
		"Convergence", "Fencing", "Exactly one next attempt", "What each process did")
	wantParts(t, page, `"W1"`, `"W2"`)
}
