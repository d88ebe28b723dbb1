package finding

import (
	"reflect"
	"runtime"
	"strings"
	"testing"
)

func TestLibraryIsNeitherAClientNorTheHarnessNorTheStandardLibrary(t *testing.T) {
	pc := reflect.ValueOf(strings.Fields).Pointer()
	standard, _ := runtime.FuncForPC(pc).FileLine(pc)
	if !isLibrary(runtime.Frame{Function: "wallet/store.Save", File: "/src/wallet/store/store.go"}) {
		t.Error("a module without a dot counts as the standard library")
	}
	for function, want := range map[string]bool{
		"example.org/queue.Work.func1":                            true,
		"github.com/hibiken/asynq/internal/rdb.(*RDB).Dequeue":    true,
		"github.com/lib/pqueue.Pop":                               true,
		"github.com/lib/pq.(*conn).send":                          false,
		"github.com/redis/go-redis/v9.(*Client).Process":          false,
		"database/sql.(*DB).ExecContext":                          false,
		"runtime.goexit":                                          false,
		"github.com/fencepost-sim/fencepost/simtest.(*World).Run": false,
	} {
		if got := isLibrary(runtime.Frame{Function: function, File: standard}); got != want {
			t.Errorf("%s: got %v", function, got)
		}
	}
}
