//go:build fencepost_integration

package replay

import (
	"context"
	"io"
	"net/http"
	"os"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
)

// openBoard may give two cards the same position, and stores a broken upload.
func openBoard(w *simtest.World) servicetest.Service {
	report := w.Disk("api").Path("report")
	handle := func(db *redis.Client, _ http.ResponseWriter, r *http.Request) error {
		if r.URL.Path == "/report" {
			content, _ := io.ReadAll(r.Body)
			return os.WriteFile(report, content, 0o600)
		}
		position, err := db.HLen(r.Context(), "cards").Result()
		if err != nil {
			return err
		}
		return db.HSetNX(r.Context(), "cards", r.FormValue("name"), position).Err()
	}
	return servingRedis(w, handle, func(ctx context.Context, client *http.Client) error {
		if err := posts("/cards?name=ada")(ctx, client); err != nil {
			return err
		}
		return uploadReport(ctx, client)
	})
}

func TestUnapprovedBoard(t *testing.T) {
	check := &recorder{TB: t}
	servicetest.Check(check, tableOnly, openBoard)
	check.wantKeptPlans(servicetest.OutcomesAreApproved)
}
