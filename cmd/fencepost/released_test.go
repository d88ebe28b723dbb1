package main

import (
	"os"
	"strings"
	"testing"
)

// The files record what each release accepted. Never regenerate them.
func TestReleasedCommandsAndFlags(t *testing.T) {
	var text []byte
	for _, release := range []string{"0182653d", "8f79ceb7", "9163689b", "e135b990", "1858921c", "8bad2db9"} {
		lines, err := os.ReadFile("testdata/flags-" + release + ".txt")
		if err != nil {
			t.Fatal(err)
		}
		text = append(text, lines...)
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
