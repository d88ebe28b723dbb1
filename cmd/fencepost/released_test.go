package main

import (
	"os"
	"strings"
	"testing"
)

// The file records what release 0182653d accepted. Never regenerate it.
func TestReleasedCommandsAndFlags(t *testing.T) {
	text, err := os.ReadFile("testdata/flags-0182653d.txt")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		name, flags, _ := strings.Cut(line, ":")
		command, _, err := new(app).root().Find([]string{name})
		if err != nil {
			t.Fatal(err)
		}
		for _, flag := range strings.Fields(flags) {
			if command.Flag(flag) == nil {
				t.Errorf("fencepost %s --%s is gone", name, flag)
			}
		}
	}
}
