package unreached

import (
	"os"
	"path/filepath"
	"testing"
)

const source = `package store

func Open() error {
	if err := read(); err != nil {
		return err
	}
	if syncErr := read(); syncErr != nil {
		return syncErr
	}
	return nil
}
func (s *Store[T]) Close() { read() }
func (s *file) Close()     { read() }
`

const profile = `mode: set
example.com/store/store.go:3.19,4.31 1 1
example.com/store/store.go:4.31,6.3 1 1
example.com/store/store.go:7.2,7.39 1 1
example.com/store/store.go:7.39,9.3 1 0
example.com/store/store.go:12.28,12.38 1 0
example.com/store/store.go:13.28,13.38 1 0
`

func TestASummaryNamesUncalledFunctionsAndCountsErrorBranches(t *testing.T) {
	folder := t.TempDir()
	if err := os.WriteFile(filepath.Join(folder, "store.go"), []byte(source), 0o600); err != nil {
		t.Fatal(err)
	}
	summary, err := Read(profile, func(string) (string, error) { return folder, nil })
	if want := "no run called store.Store.Close\nruns reached 1 of 2 error branches (50%)\n"; err != nil || summary.String() != want {
		t.Errorf("%v: %s", err, summary)
	}
}
