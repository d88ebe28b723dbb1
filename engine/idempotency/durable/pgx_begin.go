package durable

// An open transaction blocks its event. By default PostgreSQL notices a dead host only after two
// hours, and a frozen process never. So each transaction sets limits of its own.

import (
	"context"
	"fmt"
	"math"
	"time"

	"github.com/fencepost-sim/fencepost/engine/internal/attempt"
	"github.com/fencepost-sim/fencepost/internal/protocol/pgport"
)

const (
	// defaultRunTime is assumed of a function for which neither its context nor the engine says.
	defaultRunTime = 30 * time.Minute
	// idleMargin lets the function's own limit end it first, with a clearer error.
	idleMargin = time.Minute
)

// beginQuery begins a transaction and sets its limits, in one round trip. It keeps stricter
// keepalives, and any idle timeout, that the database has.
func beginQuery(ctx context.Context, isolation pgport.Isolation) string {
	begin := "begin"
	if isolation != "" {
		begin += " isolation level " + string(isolation)
	}
	return fmt.Sprintf(`%s; SELECT set_config(name, wanted::text, true) FROM (VALUES
  ('tcp_keepalives_idle', 30), ('tcp_keepalives_interval', 10), ('tcp_keepalives_count', 3)) AS limits (name, wanted)
  WHERE substring(current_setting(name) FROM '^[0-9]+')::int NOT BETWEEN 1 AND wanted
UNION ALL SELECT set_config('idle_in_transaction_session_timeout', '%d', true)
  WHERE current_setting('idle_in_transaction_session_timeout') = '0'`,
		begin, idleLimit(ctx).Milliseconds())
}

// idleLimit is longer than a live function can leave its transaction idle. Zero means no limit.
func idleLimit(ctx context.Context) time.Duration {
	const longest = math.MaxInt32 * time.Millisecond // that the server takes
	runTime := defaultRunTime
	if deadline, ok := ctx.Deadline(); ok {
		runTime = max(time.Millisecond, time.Until(deadline))
	} else if limits, ok := attempt.LimitsOf(ctx); ok {
		runTime = limits.Timeout
	}
	if runTime <= 0 || runTime > longest-idleMargin {
		return 0
	}
	return runTime + idleMargin
}
