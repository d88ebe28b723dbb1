package reports

import "testing"

func TestACardPrefersThePageThatLeadsWithItsCheck(t *testing.T) {
	// A saved run violates all three checks, and its page leads with one.
	savedFor := func(lead string) Result {
		result := Result{Kind: "run", Name: lead, Page: lead + ".html"}
		for _, name := range []string{"a", "b", "c"} {
			violation := Violation{What: name}
			if name == lead {
				violation.Page = result.Page
			}
			result.Checks = append(result.Checks, Check{Name: name, Violations: []Violation{violation}})
		}
		return result
	}
	groups := overviewOf(reportOf([]Result{savedFor("a"), savedFor("b")})).Groups
	if len(groups) != 3 {
		t.Fatalf("got %+v", groups)
	}
	for i, want := range []string{"a.html", "b.html", "a.html"} {
		if g := groups[i]; g.Violation.Page != want || g.SharesPage != (g.Title == "c") {
			t.Errorf("%s opens %s, want %s; it says that the page is shared: %t", g.Title, g.Violation.Page, want, g.SharesPage)
		}
	}
}
