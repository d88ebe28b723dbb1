//go:build fencepost_integration

package durable_test

import (
	"os/exec"
	"strings"
	"testing"
)

func TestPgxIsLinkedOnlyWhereItIsNeeded(t *testing.T) {
	for folder, needs := range map[string]bool{"..": false, "../redisstore": false, "../httpidem": false, "./pgconsumer": false, ".": true} {
		out, err := exec.Command("go", "list", "-deps", folder).Output()
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.Contains(string(out), "github.com/jackc/pgx"); got != needs {
			t.Errorf("%s needs pgx: %v", folder, got)
		}
	}
}
