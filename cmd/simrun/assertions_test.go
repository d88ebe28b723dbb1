package main

import (
	"bufio"
	"encoding/json"
	"os"
	"path/filepath"
	"testing"
)

// checkAssertions checks the assertions file of a failed search.
func checkAssertions(t *testing.T, path string) {
	file, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	counts := map[string]int{}
	for lines := bufio.NewScanner(file); lines.Scan(); {
		var line struct {
			Assert struct {
				Hit, Condition bool
				Message, ID    string
				Type           string `json:"assert_type"`
				Display        string `json:"display_type"`
				MustHit        bool   `json:"must_hit"`
				Details        map[string]any
			} `json:"antithesis_assert"`
		}
		if err := json.Unmarshal(lines.Bytes(), &line); err != nil {
			t.Fatal(err)
		}
		a := line.Assert
		if a.Message == "" || a.ID != a.Message || !a.MustHit || a.Display == "" {
			t.Errorf("%+v", a)
		}
		if status, has := a.Details["status"].(string); has {
			counts[status]++
		}
		switch {
		case !a.Hit:
			counts[a.Type+" declared"]++
		case a.Condition:
			counts[a.Type+" holds"]++
		default:
			counts[a.Type+" violated"]++
			if a.Details["violation"] == nil {
				t.Errorf("%s: no violation in %v", a.Message, a.Details)
			}
		}
	}
	if counts["held"] == 0 || counts["held"] != counts["always holds"] || counts["violated"] != counts["always violated"] ||
		counts["always declared"] < 20 || counts["always violated"] == 0 ||
		counts["always holds"]+counts["always violated"] >= counts["always declared"] || // not all are exercised
		counts["reachability holds"] == 0 || counts["reachability declared"] <= counts["reachability holds"] {
		t.Errorf("%v", counts)
	}
}

func TestUnwritableAssertionsFileIsAnError(t *testing.T) {
	path := filepath.Join(t.TempDir(), "no", "such", "folder")
	if exit, _, stderr := simrun("explore", "--runs", "1", "--assertions", path); exit != exitUsage || stderr == "" {
		t.Errorf("exit %d, %q", exit, stderr)
	}
}
