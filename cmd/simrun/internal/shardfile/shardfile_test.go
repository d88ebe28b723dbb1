package shardfile

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func readBeyondLimit(t *testing.T, content string) (string, error) {
	path := filepath.Join(t.TempDir(), "0.json")
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	files, err := ReadAll([]string{path}, 8)
	if err != nil {
		return "", err
	}
	return files[0].Text, nil
}

func TestAShardOfAnySizeIsRead(t *testing.T) {
	for _, name := range []string{"8c02526/shard-0.json", "70830611/stress-shard-0.json"} {
		saved, err := os.ReadFile("../../../../tests/stored/testdata/" + name)
		if err != nil {
			t.Fatal(err)
		}
		want := strings.TrimSpace(string(saved))
		for _, content := range []string{string(saved), "\ufeff" + want + "\r\n"} {
			if got, err := readBeyondLimit(t, content); got != want {
				t.Errorf("%s: got %d of %d bytes: %v", name, len(got), len(want), err)
			}
		}
	}
}

func TestOtherFilesKeepTheLimit(t *testing.T) {
	for _, content := range []string{`{"other":1}`, `{"Stress":1`, `{"Stress":1}{}`, "{\"Stress\":1}\x00"} {
		if _, err := readBeyondLimit(t, content); err == nil || !strings.Contains(err.Error(), "exceeds the limit") {
			t.Errorf("%q: got %v", content, err)
		}
	}
}
