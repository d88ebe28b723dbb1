package sim

// The faults that need an engine: what its operators do, and the drift of its host's clock.

import (
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	in "github.com/fencepost-sim/fencepost/internal/core/plan/injection"
)

var (
	engineStep = in.Of(faultspec.Engine)
	anEngine   = in.Requirement{What: "an engine", Holds: func(_ site, x *setting) bool { return x.Uses("", faultspec.Engine) }}
)

// inEngine is a try at the engine's own commands. Its tests enumerate these, so a user's search
// only samples them, for their effect on the handlers.
func inEngine(where in.Where, spans in.Spans) try {
	return try{Position: before, At: in.And(in.Call, engineStep, where), Spans: spans, Priority: in.Sampled}
}

func init() {
	define(definition{Kind: faults.Drift, Needs: anEngine, Tries: []try{inEngine(in.Call, in.Lasting(5*time.Minute, -5*time.Minute))}},
		func(t *task, f faults.Fault) { t.process.clock.drift(t.process.world.now, f.Span) })
	define(definition{Kind: faults.DropIndex, Needs: anEngine, Tries: []try{inEngine(in.Call, nil)}},
		func(t *task, _ faults.Fault) { t.process.world.dropIndexes() })

	// No handler can survive these, so only a given plan injects them.
	define(definition{Kind: faults.Unlock, Needs: anEngine}, func(t *task, _ faults.Fault) { t.process.world.unlock(t.process) })
	define(definition{Kind: faults.Delete, Needs: anEngine}, func(t *task, _ faults.Fault) { t.process.world.deleteEvents() })
	define(definition{Kind: faults.DeleteSubscriptions, Needs: anEngine},
		func(t *task, _ faults.Fault) { t.process.world.deleteSubscriptions() })

	// The models of the guards' stores. The stores of simtest define these faults for the search.
	effects[faults.RedisFailover] = func(t *task, f faults.Fault) { t.process.world.failOverRedis(f.Count, f.Span) }
	effects[faults.PostgresFailover] = func(t *task, f faults.Fault) { t.process.world.failOverPostgres(f.Count) }
}
