package rows

import (
	"strings"
	"testing"
)

func TestOnlyWhatCannotBeginANameIsRefused(t *testing.T) {
	for _, prefix := range []string{"", "crash", HandlerError, "crash after update jobs (status)", "freeze", "a failing", "history that"} {
		if err := CheckOnly(prefix); err != nil {
			t.Error(err)
		}
	}
	for _, prefix := range []string{"crash-after-effect", "sigterm-in-handlers", "crash at"} {
		if err := CheckOnly(prefix); err == nil || !strings.Contains(err.Error(), CrashAfterSideEffect+", ") {
			t.Errorf("%s: got %v", prefix, err)
		}
	}
}
