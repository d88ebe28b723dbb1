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
	add("window", Violation{Property: "b", Site: "b_test.go:1"}, nil, window(11, 12))
	add("same window", Violation{Property: "c", Site: "c_test.go:1"}, nil, window(31, 32), window(11, 12))
	add("other window", Violation{Property: "b", Site: "b_test.go:1"}, nil, window(21, 22))
	add("lock", Violation{Property: "d", Lock: "held", InCode: true}, []faults.Fault{crash, crash, crash})
	add("same lock", Violation{Property: "e", Lock: "held", InCode: true}, []faults.Fault{crash, crash, crash})
	add("crash", Violation{Property: "f", Site: "x.go:1"}, []faults.Fault{crash})
	add("other bug of that crash", Violation{Property: "g", Site: "x.go:2"}, []faults.Fault{crash})
	names := []string{"flaky", "same window", "lock", "window", "other window", "same lock", "crash", "other bug of that crash"}
	const want = `[["window" "same window"] ["other window"] ["lock" "same lock"] ["flaky"] ["crash"] ["other bug of that crash"]]`
	if got := fmt.Sprintf("%q", ByCause(names, func(name string) Cause { return causes[name] })); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}
