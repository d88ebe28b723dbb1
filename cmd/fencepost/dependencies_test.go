//go:build fencepost_integration

package main

import (
	"bytes"
	"os/exec"
	"regexp"
	"testing"
)

func TestCommandDoesNotLinkTheSimulator(t *testing.T) {
	linked, err := exec.Command("go", "list", "-deps", ".").Output()
	if err != nil || !bytes.Contains(linked, []byte("engine/operate")) {
		t.Fatalf("%v: %s", err, linked)
	}
	harness := regexp.MustCompile(`/fencepost/(sim|faults|properties|scenarios|reports|explore|chaos).*`)
	if found := harness.FindAll(linked, -1); found != nil {
		t.Errorf("it links %s", found)
	}
}
