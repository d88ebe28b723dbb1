package finding

import "testing"

func TestAFindingIsItsInvariantLineAndSubject(t *testing.T) {
	for name, c := range map[string]struct {
		a, b Violation
		same bool
	}{
		"other words":           {Violation{What: "lost"}, Violation{What: "gone"}, true},
		"another invariant":     {Violation{Property: "a"}, Violation{Property: "b"}, false},
		"another line":          {Violation{Site: "a.go:10"}, Violation{Site: "a.go:20"}, false},
		"replicas at one line":  {Violation{Site: "a.go:10", Process: "a"}, Violation{Site: "a.go:10", Process: "b"}, true},
		"processes and no line": {Violation{Process: "api"}, Violation{Process: "worker"}, false},
		"numbered jobs":         {Violation{Subject: "job-1 after 31s"}, Violation{Subject: "job-22 after 1m2.5s"}, true},
		"random IDs":            {Violation{Subject: "0b1e2c3d-aaaa-4bbb-8ccc-0123456789ab"}, Violation{Subject: "ffffffff-1111-4222-8333-abcdefabcdef"}, true},
		"another subject":       {Violation{Subject: "/charge"}, Violation{Subject: "/refund"}, false},
	} {
		if got := c.a.SameFinding(c.b); got != c.same {
			t.Errorf("%s: the same: %t", name, got)
		}
	}
}
