package finding

import "testing"

func TestAnIdentityMatchesWhatDiffersOnlyByMachineAndRun(t *testing.T) {
	failure := Violation{Site: "pool_test.go:81", What: "got 2 of 30 at 0xc000123 from /home/me/pool/mock.go:26 too late"}
	race := Violation{Property: NoRace, Site: "pool.go:10 races with pool.go:50", What: "called from other.go:7"}
	at := func(file string, line int) Lines { return Lines{File: file, From: line, To: line} }
	for _, c := range []struct {
		violation Violation
		identity  Identity
		want      Match
	}{
		{failure, Identity{Message: "got 17 of 30 at 0xff"}, Exact},
		{failure, Identity{Message: `from D:\a\pool\mock.go:26 too late`}, Exact},
		{failure, Identity{Message: "from /home/me"}, Exact},
		{failure, Identity{Message: "too early"}, NoMatch},
		{failure, Identity{Kind: APanic}, NoMatch},
		{failure, Identity{At: at("pool_test.go", 78)}, NoMatch},
		{failure, Identity{At: at("pool_test.go", 78), MayHaveMoved: true}, Moved},
		{failure, Identity{At: at("mock.go", 26)}, InStack},
		{race, Identity{At: at("pool.go", 50), Also: at("pool.go", 10)}, Exact},
		{race, Identity{At: at("pool.go", 10), Also: at("other.go", 7)}, NoMatch},
	} {
		if got := c.identity.Match(c.violation); got != c.want {
			t.Errorf("%+v: got %v, want %v", c.identity, got, c.want)
		}
	}
}

func TestTheSameFindingIsMutual(t *testing.T) {
	at := func(line int) Source { return Source{Path: "/src/pool/pool.go", Line: line} }
	first := Violation{Property: NoDeadlock, Site: "pool.go:10", At: at(10), What: "pool.go:10 and pool.go:20 wait"}
	second := Violation{Property: NoDeadlock, Site: "pool.go:20", At: at(20), What: first.What}
	stored := Violation{Property: NoDeadlock, Site: "pool.go:10"} // a release has no typed lines
	for _, c := range []struct {
		one, other Violation
		want       bool
	}{
		{first, stored, true},
		{first, second, false},
		{first, Violation{Property: NoDeadlock}, false},
		{first, Violation{Property: NoDeadlock, Site: "pool.go:10", Subject: "job-1"}, false},
		{Violation{Property: NoDeadlock, Lock: "mu"}, Violation{Property: TestEnds, Lock: "mu"}, true},
		{Violation{Property: NoDeadlock, Lock: "mu"}, Violation{Property: NoDeadlock}, false},
	} {
		if c.one.SameFinding(c.other) != c.want || c.other.SameFinding(c.one) != c.want {
			t.Errorf("%+v and %+v: want %v", c.one, c.other, c.want)
		}
	}
}

func TestTheGistOfAMessageTellsTheFailuresOfALineApart(t *testing.T) {
	const testify = "Received unexpected error\n\tError Trace:\t/a/m_test.go:7\n\tError:      \tReceived unexpected error:\n\t            \ttimeout\n"
	for what, want := range map[string]string{
		"got 1\nwant 2":                   "got 1",
		"the diff is:\n  -a\n  +b":        "the diff is: -a",
		"/a/m.go:7 has lost the last job": "has lost the last job",
		testify:                           "Received unexpected error: timeout",
	} {
		v := Violation{What: what}
		if got := v.Gist(); got != want || (Identity{Message: got}).Match(v) != Exact {
			t.Errorf("%q: got %q, want %q", what, got, want)
		}
	}
}

func TestASiteMayHaveAnyNameOfAFile(t *testing.T) {
	frame := Source{Path: "/src/größe #1_test.go", Line: 7, Function: "size.TestSize"}
	if got := LineAmong("größe #1_test.go:7", Source{Path: frame.Path, Line: 6}, frame); got != frame {
		t.Errorf("got %+v", got)
	}
	if got := LinesIn("    größe_test.go:7: too large"); len(got) != 1 || got[0].Path != "größe_test.go" {
		t.Errorf("got %+v", got)
	}
}
