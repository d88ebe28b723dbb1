package differential

import (
	"testing"
	"testing/synctest"
)

func wantFirstKey(t *testing.T, keys map[string]bool, want string) {
	t.Helper()
	for key := range keys {
		if key != want {
			t.Fatal("the first key is", key)
		}
		return
	}
}

// The line of its failure is that of the call, as in any other test.
func TestFlakyHelperInSynctest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		wantFirstKey(t, map[string]bool{"a": true, "b": true, "c": true}, "a")
	})
}
