//go:build fencepost_integration

package replay

// Release 0.13 wrote the files of these tests, whose lines name plain repeats, and races with
// another user, past a lease and in memory. Never regenerate them.

import (
	"testing"

	"github.com/fencepost-sim/fencepost/simtest/servicetest"
)

// theatreFiles has the checksums of each flow's two files of approved outcomes.
var theatreFiles = []struct{ flow, known, approved string }{
	{"refused by a status", "9705ef11", "6e4eb620"},
	{"refused by a page", "31fb4da8", "f78ac7bf"},
	{"lost update", "a30a922e", "c1345b46"},
	{"success of a given rival", "fbacdfff", "09f69a45"},
	{"update of a given rival", "44f26389", "350df620"},
	{"success past a lease", "70bf850a", "c7cac438"},
	{"update past a lease", "419da7c9", "cb77ad6d"},
	{"success in memory", "697243a4", "99783bb8"},
	{"update in memory", "34a11c1e", "e72d5b79"},
	{"cache in memory", "5d2593c4", "c80a9c3d"},
	{"plain repeats", "4a6560e5", "5d0bdb3b"},
	{"no expiry", "92eeb633", "569c1260"},
	{"extra record", "8f938eec", "4d0ad020"},
}

// The release wrote the lines with FENCEPOST_APPROVE=known.
func TestKnownTheatre(t *testing.T) {
	for _, files := range theatreFiles {
		t.Run(files.flow, func(t *testing.T) {
			servicetest.Check(t, tableOnly, openTheatre(files.flow))
			wantReleasedFile(t, files.known)
		})
	}
}

// The release wrote the lines with FENCEPOST_APPROVE=1.
func TestApprovedTheatre(t *testing.T) {
	for _, files := range theatreFiles {
		t.Run(files.flow, func(t *testing.T) {
			servicetest.Check(t, tableOnly, openTheatre(files.flow))
			wantReleasedFile(t, files.approved)
		})
	}
}

func TestUnapprovedTheatre(t *testing.T) {
	for _, files := range theatreFiles {
		t.Run(files.flow, func(t *testing.T) {
			check := &recorder{TB: t}
			servicetest.Check(check, tableOnly, openTheatre(files.flow))
			check.wantKeptPlans(servicetest.OutcomesAreApproved)
		})
	}
}

// The lines for plain repeats are as the release advises. It added the last line with
// FENCEPOST_APPROVE=1.
func TestPlainRepeatsAndFurtherHarm(t *testing.T) {
	servicetest.Check(t, tableOnly, openTheatre("plain repeats"))
	wantReleasedFile(t, "864b5654")
}

// Without that last line, the mail of a try that has failed halfway is still a finding.
func TestPlainRepeatsAlone(t *testing.T) {
	check := &recorder{TB: t}
	servicetest.Check(check, tableOnly, openTheatre("plain repeats"))
	check.wantKeptPlans(servicetest.OutcomesAreApproved)
	wantReleasedFile(t, "5d59c1bb")
}
