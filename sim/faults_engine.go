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
	define(definition{
		Kind: faults.Drift, Cause: in.ClockSkew, Traits: in.Corrupts,
		Needs: anEngine, Tries: []try{inEngine(in.Call, in.Lasting(5*time.Minute, -5*time.Minute))},
	}, func(p *Process, f faults.Fault) { p.core.Drift(f.Span) })
	define(definition{Kind: faults.DropIndex, Cause: in.UnknownResult, Needs: anEngine, Tries: []try{inEngine(in.Call, nil)}},
		func(p *Process, _ faults.Fault) { p.world.dropIndexes() })

	// No handler can survive these, so only a given plan injects them.
	define(definition{Kind: faults.Unlock, Cause: in.UnknownResult, Needs: anEngine}, func(p *Process, _ faults.Fault) { p.world.unlock(p) })
	define(definition{Kind: faults.Delete, Cause: in.UnknownResult, Needs: anEngine}, func(p *Process, _ faults.Fault) { p.world.deleteEvents() })
	define(definition{Kind: faults.DeleteSubscriptions, Cause: in.UnknownResult, Needs: anEngine},
		func(p *Process, _ faults.Fault) { p.world.deleteSubscriptions() })

	// The models of the guards' stores. The stores of simtest define these faults for the search.
	setEffect(faults.RedisFailover, func(p *Process, f faults.Fault) { p.world.failOverRedis(f.Count, f.Span) })
	setEffect(faults.PostgresFailover, func(p *Process, f faults.Fault) { p.world.failOverPostgres(f.Count) })
}
