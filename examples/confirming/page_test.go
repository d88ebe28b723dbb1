//go:build fencepost_integration && unix

package confirming_test

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/testutil/documented"
)

const page = "../../docs/guide/confirming.md"

// The recipes pass on the fixed code as tests of this package. Here a child process runs them on
// the faulty code.
func TestEachRecipeFailsOnItsBug(t *testing.T) {
	t.Setenv(serverVariable, postgres(t))
	for _, recipe := range []string{"TestCouponIsRedeemedOnce", "TestRetryCreditsThePayment"} {
		t.Run(recipe, func(t *testing.T) {
			output, err := exec.Command(os.Args[0], "-test.run=^"+recipe+"$", "-test.timeout=1m", "-bugs").CombinedOutput()
			if err == nil {
				t.Fatalf("the recipe passes on the faulty code:\n%s", output)
			}
			documented.BlockWith(t, page, "--- FAIL: "+recipe).ExpectIn(t, string(output))
		})
	}
}

func TestThePageShowsTheWholeRecipes(t *testing.T) {
	source, err := os.ReadFile("recipes_test.go")
	must(t, err)
	imports, functions, _ := strings.Cut(string(source), "\n)\n\n")
	if strings.Contains(imports, "github.com/") {
		t.Errorf("the recipes import more than the standard library:\n%s", imports)
	}
	var shown []string
	for _, block := range documented.Blocks(t, page) {
		if block.Language == "go" {
			shown = append(shown, block.Text)
		}
	}
	if got := strings.Join(shown, "\n"); got != functions {
		t.Errorf("%s shows\n%s\nbut recipes_test.go has\n%s", page, got, functions)
	}
}
