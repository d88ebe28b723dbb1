//go:build fencepost_integration

package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/testutil/documented"
)

func TestTheTutorialCanBeTyped(t *testing.T) {
	clone, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	withClone := strings.NewReplacer(
		"go run github.com/fencepost-sim/fencepost/cmd/simtest@latest module", fmt.Sprintf(`go -C %q run ./cmd/simtest module "$PWD"`, clone))
	root := t.TempDir()
	folder := root
	files := []string{"main.go", "pay.go", "simulation/payment_test.go", "pay.go"}
	var output []byte
	for _, block := range documented.Blocks(t, "../../docs/guide/applications.md") {
		switch {
		case block.Language == "go":
			if err := os.WriteFile(filepath.Join(root, files[0]), []byte(block.Text), 0o666); err != nil {
				t.Fatal(err)
			}
			files = files[1:]
		case block.Language == "sh":
			shell := exec.Command("sh", "-ec", withClone.Replace(block.Text))
			shell.Dir = folder
			output, err = shell.CombinedOutput()
			if hasBug := len(files) == 1; (err != nil) != hasBug {
				t.Fatalf("%s%v\n%s", block.Text, err, output)
			}
			if strings.HasSuffix(block.Text, "cd simulation\n") {
				folder = filepath.Join(root, "simulation")
			}
		case !strings.HasPrefix(block.Text, "#"): // a test of simrun parses that sample of a file
			block.ExpectIn(t, string(output))
		}
	}
	if len(files) > 0 {
		t.Errorf("the page lacks %v", files)
	}
}
