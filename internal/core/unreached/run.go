package unreached

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// RunTests is m.Run. Under go test -cover, a pass with a search then says what no run has reached.
func RunTests(m *testing.M, hasSearched func() bool) (status int) {
	if flag.Parse(); testing.CoverMode() == "" {
		return m.Run()
	}
	profile := flag.Lookup("test.coverprofile").Value
	if profile.String() == "" {
		folder, err := os.MkdirTemp("", "fencepost-cover-")
		if err != nil {
			return m.Run()
		}
		defer os.RemoveAll(folder)
		_ = profile.Set(filepath.Join(folder, "cover.out")) // any string is valid
	}
	if status = m.Run(); status != 0 || !hasSearched() {
		return status
	}
	text, err := os.ReadFile(profile.String())
	var summary Summary
	if err == nil {
		summary, err = Read(string(text), func(importPath string) (string, error) {
			out, err := exec.Command("go", "list", "-find", "-f", "{{.Dir}}", importPath).Output()
			return strings.TrimSpace(string(out)), err
		})
	}
	if fmt.Print(summary); err != nil {
		fmt.Println("cannot say what no run has reached:", err)
	}
	return 0
}
