//go:build fencepost_integration

package main

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var linkOfRow = regexp.MustCompile(`<th scope="row"><a class="link" href="([^"]+)">crash-`)

func TestEachRowOfAWorkersReportLeadsToItsPage(t *testing.T) {
	t.Parallel()
	folder := t.TempDir()
	out := wantTable(t, exitViolated, service(t, "-silent", "-write", "insert"), "--only", "crash-after-", "--report", folder)
	index := readFile(t, filepath.Join(folder, "index.html"))
	wantParts(t, index, "<h1>A write is doubled: ledger.</h1>", "Handlers were not judged")
	wantNone(t, out+index, "--report")
	links := linkOfRow.FindAllStringSubmatch(index, -1)
	if len(links) != 3 {
		t.Fatalf("the rows lead to %q", links)
	}
	for _, link := range links {
		if id, isInIndex := strings.CutPrefix(link[1], "#"); isInIndex {
			wantParts(t, index, `id="`+id+`"`)
		} else {
			wantParts(t, readFile(t, filepath.Join(folder, link[1])), `href="index.html"`)
		}
	}
}

func TestTheReportOfAnotherQueueHasTheTimelineOfARowThatHolds(t *testing.T) {
	t.Parallel()
	folder := t.TempDir()
	wantJobsTable(t, exitHolds, []string{"-silent", "-write", "upsert"}, "--only", "crash-before-handler", "--report="+folder)
	index := readFile(t, filepath.Join(folder, "index.html"))
	wantInOrder(t, index, `href="#run-1-1">crash-before-handler</a>`, `id="run-1-1"`, "FAULT: crash", "--only crash-before-handler")
	wantNone(t, index, "--report")
}
