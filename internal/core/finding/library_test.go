package finding

import "testing"

func TestLibraryIsNeitherAClientNorTheHarnessNorTheStandardLibrary(t *testing.T) {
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
		if got := isLibrary(function); got != want {
			t.Errorf("%s: got %v", function, got)
		}
	}
}
