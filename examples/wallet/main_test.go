//go:build fencepost_integration

package main

import (
	"context"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simpostgres"
)

func TestMain(m *testing.M) { simtest.Main(m) }

// In your own test, use simpostgres.Start.
func TestDeposits(t *testing.T) {
	server := twins.Postgres(t, simpostgres.Options{Schema: schema})
	simtest.Check(t, simtest.Options{}, world(server, "-transaction"))
}

func world(server *simpostgres.Server, args ...string) func(*simtest.World) {
	return func(w *simtest.World) {
		db := server.In(w)
		w.Exec("wallet", simtest.Program{Main: main, Args: args, Env: []string{"DATABASE_URL=" + db.URL()}})

		acknowledged := 0
		w.Client("client", func(ctx context.Context, _ *simtest.Process) error {
			for acknowledged < 2 && ctx.Err() == nil {
				time.Sleep(time.Second)
				if put(fmt.Sprint("http://wallet:8080/deposits/", acknowledged+1)) {
					acknowledged++
				}
			}
			return nil
		})

		w.Always("the balance has each acknowledged deposit once", func() error {
			balance := simpostgres.Values[int](db, "select balance from account")[0]
			if balance != 10*acknowledged && balance != 10*(acknowledged+1) { // one may be in flight
				return fmt.Errorf("the balance is %d, with %d acknowledged", balance, acknowledged)
			}
			return nil
		})
	}
}

func put(url string) bool {
	request, _ := http.NewRequest("PUT", url, nil)
	response, err := (&http.Client{Timeout: 5 * time.Second}).Do(request)
	if err != nil {
		return false
	}
	defer response.Body.Close()
	return response.StatusCode == http.StatusOK
}
