package gate

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestOnlyThePagesOfTheLastRunAreRemoved(t *testing.T) {
	folder := t.TempDir()
	write := func(name string) {
		if err := os.WriteFile(filepath.Join(folder, name), nil, 0o666); err != nil {
			t.Fatal(err)
		}
	}
	write("notes.html")
	for _, failures := range [][]string{{"a.html", "b.html"}, {"b.html"}, nil} {
		record, err := replacePages(folder)
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range failures {
			write(name)
		}
		if err := record(); err != nil {
			t.Fatal(err)
		}
		if got, want := pagesIn(folder), append(failures, "notes.html"); !slices.Equal(got, want) {
			t.Errorf("the folder has %v, want %v", got, want)
		}
	}
}
