//go:build fencepost_integration

package main

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/testutil/documented"
	"github.com/fencepost-sim/fencepost/mongotest"
)

func TestTheTutorialOfTheQueueCanBeTyped(t *testing.T) {
	const module = "github.com/fencepost-sim/fencepost"
	clone, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	// The checkout stands in for the release, and the test's own server for "simrun serve".
	local := strings.NewReplacer(
		"go get -tool ", fmt.Sprintf("go mod edit -require %s@v0.0.0 -replace %q -tool ", module, module+"="+clone),
		"go run "+module+"/cmd/simrun@latest serve", "true",
		"mongodb://127.0.0.1:27027/?replicaSet=rs0", mongotest.Start(t))
	folder := t.TempDir()
	write := func(file, text string) {
		if err := os.WriteFile(filepath.Join(folder, file), []byte(text), 0o666); err != nil {
			t.Fatal(err)
		}
	}
	var service, fixed string
	var output []byte
	showsBug := false
	for _, block := range documented.Blocks(t, "../../docs/engine/tutorial.md") {
		switch {
		case block.Language == "go" && service == "":
			service = block.Text
			write("main.go", service)
		case block.Language == "go":
			write("main_test.go", block.Text)
			showsBug = true
		case block.Language == "diff":
			removed, added, _ := strings.Cut(strings.TrimPrefix(block.Text, "-"), "\n+")
			write("main.go", strings.Replace(service, removed+"\n", added, 1))
			alone := exec.Command("go", "tool", "simtest")
			alone.Dir = folder
			if output, _ := alone.CombinedOutput(); !strings.Contains(string(output), "1 order, 2 charges") {
				t.Errorf("want a double charge with only\n%s\ngot\n%s", block.Text, output)
			}
			fixed = strings.Replace(cmp.Or(fixed, service), removed+"\n", added, 1)
			write("main.go", fixed)
			showsBug = false
		case block.Language == "sh":
			shell := exec.Command("sh", "-ec", local.Replace(block.Text))
			shell.Dir = folder
			output, err = shell.CombinedOutput()
			if (err != nil) != showsBug {
				t.Fatalf("%s%v\n%s", block.Text, err, output)
			}
		case block.Language == "console":
			block.ExpectIn(t, string(output))
		}
	}
	if fixed == "" {
		t.Error("the page shows no fix")
	}
}
