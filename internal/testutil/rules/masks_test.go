package rules

import (
	"go/scanner"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/core/text/redact"
)

// The commands mask what follows a flag that is named like a secret, also in their own messages.
func TestMaskingEatsNoWordOfAMessageAboutAFlag(t *testing.T) {
	messages := 0
	check := func(path string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".go" || strings.HasSuffix(path, "_test.go") {
			return err
		}
		source, err := os.ReadFile(path)
		var s scanner.Scanner
		s.Init(token.NewFileSet().AddFile(path, -1, len(source)), source, nil, 0)
		for _, kind, literal := s.Scan(); kind != token.EOF; _, kind, literal = s.Scan() {
			if text, _ := strconv.Unquote(literal); kind == token.STRING && strings.Contains(text, "--") {
				messages++
				if masked := redact.Text(text); masked != text {
					t.Errorf("%s: a message becomes %q", path, masked)
				}
			}
		}
		return err
	}
	for _, folder := range []string{"cmd", "engine/operate", "internal/chaos"} {
		if err := filepath.WalkDir("../../../"+folder, check); err != nil {
			t.Fatal(err)
		}
	}
	if messages < 100 {
		t.Errorf("only %d messages were found", messages)
	}
}
