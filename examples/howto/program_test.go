//go:build fencepost_integration

package howto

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

func TestAProgramOfAnotherPackageLosesADeposit(t *testing.T) {
	server := twins.Postgres(t, simpostgres.Options{Schema: `
		create table deposits (id text primary key);
		create table account (balance int);
		insert into account values (0)`})
	twins.Fails(t, "the deposit is stored", func(w *simtest.World) {
		db, acknowledged := server.In(w), false
		w.Exec("wallet", simtest.Program{Package: "github.com/fencepost-sim/fencepost/examples/wallet", Env: []string{"DATABASE_URL=" + db.URL()}})
		w.Client("client", func(ctx context.Context, _ *simtest.Process) error {
			retry(ctx, "GET", "http://wallet:8080/")
			w.Ready() // the service has answered, so its start-up is over
			acknowledged = retry(ctx, "PUT", "http://wallet:8080/deposits/1")
			return nil
		})
		w.Until(func() bool { return acknowledged })
		w.Finally("the deposit is stored", func() error {
			if balance := simpostgres.Values[int](db, "select balance from account")[0]; balance != 10 {
				return fmt.Errorf("the balance is %d", balance)
			}
			return nil
		})
	})
}

// retry repeats a request until it gets an answer that is no server error.
func retry(ctx context.Context, method, url string) (answered bool) {
	for ctx.Err() == nil {
		time.Sleep(time.Second)
		request, _ := http.NewRequestWithContext(ctx, method, url, nil)
		if response, err := (&http.Client{Timeout: 5 * time.Second}).Do(request); err == nil {
			response.Body.Close()
			if response.StatusCode < http.StatusInternalServerError {
				return true
			}
		}
	}
	return false
}
