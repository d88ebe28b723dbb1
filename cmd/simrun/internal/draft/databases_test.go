//go:build fencepost_integration

package draft

import (
	"os"
	"strings"
	"testing"
)

func TestDatabaseFieldIsAGapThatSkipsTheTest(t *testing.T) {
	t.Chdir(t.TempDir())
	for name, text := range map[string]string{
		"go.mod": "module example.com/store\n\ngo 1.26\n",
		"store.go": `package store

import "database/sql"

type Config struct {
	DB    *sql.DB
	Topic string
}

type Store struct{ config Config }

func New(config Config) *Store { return &Store{config} }
func (s *Store) Touch() error  { return s.config.DB.Ping() }
`,
	} {
		if err := os.WriteFile(name, []byte(text), 0o666); err != nil {
			t.Fatal(err)
		}
	}
	d, err := Write(t.Context(), "./.Store")
	if err != nil {
		t.Fatal(err)
	}
	const field = "store.Config.DB, of type *sql.DB"
	if !strings.Contains(d.Skip, field) || len(d.Gaps) != 1 || !strings.Contains(d.Gaps[0], field) || !strings.Contains(d.Hint, "queuetest") {
		t.Errorf("skip %q, gaps %q, hint %q", d.Skip, d.Gaps, d.Hint)
	}
}
