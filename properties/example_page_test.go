package properties_test

import (
	"os"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/testutil/documented"
)

func TestTheManualShowsTheExampleOfAFeatureTest(t *testing.T) {
	const file = "example_feature_test.go"
	source, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	shown := documented.BlockWith(t, "../docs/engine/changing.md", "package properties_test")
	if shown.Text != string(source) {
		t.Errorf("%s shows this, want the text of %s:\n%s", shown.Page, file, shown.Text)
	}
}
