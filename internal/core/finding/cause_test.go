package finding

import (
	"fmt"
	"testing"

	"github.com/fencepost-sim/fencepost/faults"
)

func TestFailuresAreGroupedOnlyByWhatTheyShare(t *testing.T) {
	window := func(from, to int) Hold {
		line := func(n int) Source { return Source{Path: "/m/pool.go", Line: n, Function: fmt.Sprint("f", n/10)} }
		return Hold{From: line(from), To: line(to), Inside: true}
	}
	inTest := Hold{To: Source{Path: "/m/a_test.go", Line: 5, Function: "TestA", InTest: true}}
	crash := faults.Fault{Kind: faults.Crash, Process: "app", Point: "file.write", Occurrence: 1}
	causes := map[string]Cause{}
	add := func(name string, v Violation, plan []faults.Fault, holds ...Hold) {
		causes[name] = CauseOf(&Failure{Violation: v, Outcome: &Outcome{Plan: faults.Plan{Faults: plan}}}, Story{Holds: holds})
	}
	add("flaky", Violation{Property: "a", Site: "a_test.go:9"}, nil, inTest)
	add("same line", Violation{Property: "a", Site: "a_test.go:9"}, nil)
	add("window", Violation{Property: "b", Site: "b_test.go:1"}, nil, window(11, 12))
	add("same window", Violation{Property: "c", Site: "c_test.go:1"}, nil, window(31, 32), window(11, 12))
	add("other window", Violation{Property: "b", Site: "b_test.go:1"}, nil, window(21, 22))
	add("lock", Violation{Property: "d", Lock: "held", InCode: true}, []faults.Fault{crash, crash, crash})
	add("same lock", Violation{Property: "e", Lock: "held", InCode: true}, []faults.Fault{crash, crash, crash})
	add("crash", Violation{Property: "f", Site: "x.go:1"}, []faults.Fault{crash})
	add("other bug of that crash", Violation{Property: "g", Site: "x.go:2"}, []faults.Fault{crash})
	through := window(11, 12)
	through.Via = window(0, 41).To
	add("same accessors", Violation{Property: "h", Site: "h_test.go:1"}, nil, through)
	add("helper", Violation{Property: "i", Site: "pool.go:90", InCode: true, Caller: "pool.go:53"}, nil, window(51, 52))
	add("same helper", Violation{Property: "i", Site: "pool.go:90", InCode: true, Caller: "pool.go:63"}, nil, window(61, 62))
	names := []string{
		"flaky", "same window", "lock", "window", "other window", "same lock", "crash", "other bug of that crash", "same accessors", "helper", "same helper",
		"same line",
	}
	const want = `[["helper"] ["same helper"] ["lock" "same lock"] ["window" "same window"] ["other window"] ` +
		`["same accessors"] ["same line" "flaky"] ["crash"] ["other bug of that crash"]]`
	if got := fmt.Sprintf("%q", ByCause(names, func(name string) Cause { return causes[name] })); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestAWindowBelongsToTheInnermostCallThatSpansIt(t *testing.T) {
	in := func(function string, line int) Source { return Source{Line: line, Function: function} }
	test := Source{Line: 9, Function: "Test", InTest: true}
	for _, c := range []struct {
		earlier, later []Source
		want           Source
	}{
		{[]Source{in("Get", 1), in("Claim", 21), test}, []Source{in("Set", 2), in("Claim", 24), test}, in("Claim", 24)},
		{[]Source{in("Get", 1), in("Inc", 17), test}, []Source{in("Set", 2), in("Inc", 17), test}, in("Inc", 17)},
		{[]Source{in("Get", 1), in("Two", 5), test}, []Source{in("Get", 1), in("Two", 6), test}, in("Two", 6)},
		{[]Source{in("Get", 1), in("Take", 5), test}, []Source{in("Take", 6), test}, Source{}},
		{[]Source{in("Get", 1), test}, []Source{in("Set", 2), test}, Source{}},
	} {
		if got := via(c.earlier, c.later); got != c.want {
			t.Errorf("from %v to %v: got %v, want %v", c.earlier, c.later, got, c.want)
		}
	}
}
