// Package rollout has a build of its own, since that needs git. Its two versions differ only in
// their arguments and their environment.
package rollout

import (
	"context"
	"net/http"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
	"github.com/fencepost-sim/fencepost/simtest/simmysql"
	"github.com/fencepost-sim/fencepost/tests/internal/storesuite"
)

func TestMain(m *testing.M) { simtest.Main(m) }

func order(_ context.Context, client *http.Client) error {
	answer, err := client.Post("http://api/order", "", nil)
	if err != nil {
		return err
	}
	return answer.Body.Close()
}

func TestARenamedColumnBreaksTheOldVersion(t *testing.T) {
	server := simmysql.Start(t, simmysql.Options{Schema: "create table orders (id int primary key, customer text)"})
	release := func(migration, column string) func(*simtest.World) servicetest.Service {
		return func(w *simtest.World) servicetest.Service {
			dsn := server.In(w).DSN()
			program := func(column string, args ...string) simtest.Program {
				return simtest.Program{
					Package: "shop.example/api",
					Args:    args, Env: []string{"DSN=" + dsn, "COLUMN=" + column},
				}
			}
			return servicetest.Service{
				Programs: map[string]simtest.Program{"api": program(column)}, Migrate: program("", migration),
				OldPrograms:  map[string]simtest.Program{"api": program("customer"), "Migrate": program("", "do 0")},
				DeployedFrom: "HEAD", Flow: order, Recovery: 6 * time.Second,
			}
		}
	}
	storesuite.MustFind(t, simtest.Options{}, release("alter table orders rename column customer to buyer", "buyer"),
		"finding 1: POST /order is not accepted\n…rename column customer to buyer …by the new version\n… by the old version, fails: 1054 …")
	servicetest.Check(t, simtest.Options{}, release("alter table orders add buyer text", "customer"))
}
