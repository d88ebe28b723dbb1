package console

import (
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/engine/operate"
)

func overviewOf(t *testing.T, topic operate.TopicStatus) string {
	t.Helper()
	var body strings.Builder
	if err := pages.ExecuteTemplate(&body, "overview", view{AllowActions: true, Topics: []operate.TopicStatus{topic}}); err != nil {
		t.Fatal(err)
	}
	_, table, _ := strings.Cut(body.String(), "<tbody>")
	return table
}

func TestATopicWithoutAGroupHasItsWarningAndNoLink(t *testing.T) {
	row := overviewOf(t, operate.TopicStatus{Scope: operate.Scope{Topic: "typo"}, Undiscovered: 2, Warnings: []string{"has no group"}})
	if !strings.Contains(row, "Warning: it has no group.") || strings.Contains(row, "href") {
		t.Error(row)
	}
}

func TestHeldKeysLinkToTheirDeliveries(t *testing.T) {
	row := overviewOf(t, operate.TopicStatus{
		Scope: operate.Scope{Group: "shop", Topic: "jobs"}, ByKey: true, HeldKeys: []string{"", "<a"}, HeldKeyCount: 2, Queued: 3,
	})
	for _, part := range []string{
		"ordered by key", `href="list?group=shop&amp;nokey=1&amp;state=failed&amp;topic=jobs">(no key)</a>`,
		`href="list?group=shop&amp;key=%3Ca&amp;state=failed&amp;topic=jobs">&lt;a</a>`, "state=queued",
	} {
		if !strings.Contains(row, part) {
			t.Errorf("%q is missing from:\n%s", part, row)
		}
	}
}
