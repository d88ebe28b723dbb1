package confirm

// Delays as a patch for people, and as an overlay for the go command.

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// patch returns a diff that git apply takes in the root of the files' module.
func (files sources) patch(root string) string {
	var text strings.Builder
	for _, path := range slices.Sorted(maps.Keys(files)) {
		relative, _ := filepath.Rel(root, path) // it is below the root
		name, after := filepath.ToSlash(relative), slices.Collect(strings.Lines(files[path]))
		content, err := os.ReadFile(path)
		if err != nil {
			fmt.Fprintf(&text, "--- /dev/null\n+++ b/%s\n@@ -0,0 +1,%d @@\n+%s", name, len(after), strings.Join(after, "+"))
			continue
		}
		fmt.Fprintf(&text, "--- a/%s\n+++ b/%[1]s\n", name)
		writeHunks(&text, slices.Collect(strings.Lines(string(content))), after)
	}
	return text.String()
}

// writeHunks compares two files with as many lines. Each hunk has one line of context.
func writeHunks(text *strings.Builder, before, after []string) {
	changed := func(i int) bool { return i >= 0 && i < len(before) && before[i] != after[i] }
	shown := func(i int) bool { return i < len(before) && (changed(i-1) || changed(i) || changed(i+1)) }
	write := func(mark, line string) {
		if text.WriteString(mark + line); !strings.HasSuffix(line, "\n") {
			text.WriteString("\n\\ No newline at end of file\n")
		}
	}
	for first := 0; first < len(before); first++ {
		end := first
		for shown(end) {
			end++
		}
		if end > first {
			fmt.Fprintf(text, "@@ -%d,%d +%[1]d,%[2]d @@\n", first+1, end-first)
		}
		for ; first < end; first++ {
			if changed(first) {
				write("-", before[first])
				write("+", after[first])
			} else {
				write(" ", before[first])
			}
		}
	}
}

// overlay writes the files into a folder, and returns the argument of the go command's -overlay.
func (files sources) overlay(folder string) (string, error) {
	replaced := map[string]string{}
	for path, content := range files {
		replaced[path] = filepath.Join(folder, fmt.Sprint("file-", len(replaced)))
		if err := os.WriteFile(replaced[path], []byte(content), 0o600); err != nil {
			return "", err
		}
	}
	encoded, _ := json.Marshal(struct{ Replace map[string]string }{replaced}) // it has only strings
	path := filepath.Join(folder, "overlay.json")
	return path, os.WriteFile(path, encoded, 0o600)
}
