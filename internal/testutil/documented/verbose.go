package documented

import (
	"flag"
	"strconv"
	"testing"
)

// Verbose makes the code under test print as it does with or without -v, until the test ends.
func Verbose(t *testing.T, on bool) {
	t.Helper()
	set := func(value string) {
		if err := flag.Set("test.v", value); err != nil {
			t.Fatal(err)
		}
	}
	given := flag.Lookup("test.v").Value.String()
	t.Cleanup(func() { set(given) })
	set(strconv.FormatBool(on))
}
