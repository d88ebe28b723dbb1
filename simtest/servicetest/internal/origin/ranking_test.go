package origin

import (
	"slices"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
)

// The yardstick of the ranking has the failing runs of public applications, each at a commit with a
// bug that its maintainers have fixed since. A file has what table.Table.Tracing has got in the
// likely runs of one flow, without the values that differ. Which harm is the bug's is
// model-labelled, from the fix commit.

func TestLostWriteLeadsAFindingThatAlsoHasARefusal(t *testing.T) {
	first := findingsOf(t, load(t, "testdata/public/ovumcy-d56c67c9-period.jsonl.gz"))[0]
	if lead := first.Sightings[0].Lead().Origin; lead.Shape != outcome.Stops {
		t.Error(lead.Name())
	}
}

func TestBugThatMaintainersHaveFixedIsAmongTheFirstThree(t *testing.T) {
	for _, bug := range []struct{ file, fix, harm string }{
		{"libredesk-e38facf7-widget", "2e203607", "users has another row"},
		{"libredesk-e38facf7-attachment", "52a455f1", "media.model_id is not set"},
		{"libredesk-ae0b6ee9-rules", "e67aa28b", "conversation_tags lacks its row"},
		{"libredesk-c659e30e-otp", "8bedb1a1", "redis:ai:otp:sends:* has another element"},
		{"cocoon-6ec2a2a5-close", "66a2e250", "repos has another row"},
		{"ovumcy-d56c67c9-period", "a3787349", "daily_logs lacks"},
		{"ovumcy-f2c08662-reset", "6a4c3c4a", "users."},
		{"goiabada-a234fd50-refresh", "95594cc0", "refresh_tokens has another row"},
		{"authgate-1106f2bf-consent", "0b46283f", "access_tokens repeats"},
		{"ots-98066a65-secret", "035019e4", "is accepted"},
		{"gotify-11165faa-message", "67493c64", "messages lacks its row"},
	} {
		t.Run(bug.file, func(t *testing.T) {
			findings := findingsOf(t, load(t, "testdata/public/"+bug.file+".jsonl.gz"))
			for i, f := range findings {
				t.Logf("%d. %s: %s", i+1, f.Sightings[0].Lead().Severity, f.KnownLine())
			}
			place := slices.IndexFunc(findings, func(f *outcome.Finding) bool {
				return slices.ContainsFunc(f.Sightings[0].Symptoms(), func(s outcome.Symptom) bool { return strings.Contains(s.Harm, bug.harm) })
			})
			if place < 0 || place >= 3 || !findings[place].Sightings[0].Lead().IsUrgent() {
				t.Errorf("the bug that %s fixes is finding %d of %d, or is minor", bug.fix, place+1, len(findings))
			}
		})
	}
}
