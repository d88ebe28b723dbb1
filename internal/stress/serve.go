package stress

// The test binary's side of the protocol.

import (
	"encoding/json"
	"fmt"
	"os"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/worker"
)

// Wrapper returns what a binary of simrun stress runs in place of each test, or nil. reachesChange
// reports whether this process has run a changed function.
func Wrapper(reachesChange func() bool, hostOf func(*testing.T, Request) Host) func(*testing.T) {
	path := os.Getenv(Variable)
	if path == Off || path == "" {
		return nil
	}
	_ = os.Unsetenv(Variable) // the name is valid
	var request Request
	text, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(text, &request)
	}
	served := false
	return func(t *testing.T) {
		switch {
		case err != nil:
			t.Fatalf("%s: %v", Variable, err)
		case request.List:
			fmt.Println("\n" + Listed + t.Name())
		case !served: // a package and its external tests may use one name, and a run has both
			served = true
			serveRequest(t, hostOf(t, request), request, reachesChange)
		}
	}
}

// serveRequest searches the test that a binary of simrun stress was started for.
func serveRequest(t *testing.T, host Host, request Request, reachesChange func() bool) {
	if _, err := worker.Join(); err != nil {
		t.Fatal(err)
	}
	write := func(result Result) {
		result.ReachesChange = reachesChange()
		encoded, err := json.Marshal(result)
		if err == nil {
			err = os.WriteFile(request.Output, encoded, 0o600)
		}
		if err != nil {
			t.Error(err)
		}
	}
	result, err := searchSlice(t, host, nil, request, write)
	if err != nil {
		result = Result{Error: err.Error()}
	}
	write(result)
}
