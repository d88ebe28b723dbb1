package bench

import (
	"fmt"
	"sync/atomic"

	"github.com/fencepost-sim/fencepost/internal/chaos/history"
	"github.com/fencepost-sim/fencepost/internal/chaos/mongocmd"
	"github.com/fencepost-sim/fencepost/internal/chaos/player"
	"github.com/fencepost-sim/fencepost/internal/chaos/provider"
	"github.com/fencepost-sim/fencepost/internal/chaos/queue"
	"github.com/fencepost-sim/fencepost/internal/chaos/stores"
	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// Profile is what the benches of a table know of their service. It is safe for concurrent use.
type Profile struct {
	// IsOneJobDone is the rows.Trial.IsComplete of a single job. It is set before the first fault,
	// unless the service has no data.
	IsOneJobDone func(history.Data) bool

	queue    atomic.Pointer[queue.Description]
	names    mongocmd.Names
	requests stores.Names
	isSetUp  atomic.Bool // see Bench.prepareData

	reads     history.Names
	refreshes history.Names // the hosts that have got a refresh token
}

// NewProfile takes the workers to follow the protocol, until a bench has seen otherwise.
func NewProfile() *Profile {
	p := &Profile{}
	p.queue.Store(queue.Protocol())
	return p
}

// Queue returns the current description.
func (p *Profile) Queue() *queue.Description { return p.queue.Load() }

// SetQueue gives all benches a new description.
func (p *Profile) SetQueue(q *queue.Description) { p.queue.Store(q) }

// Reads names the workers' calls that are not compared because they only read.
func (p *Profile) Reads() []string { return p.reads.Sorted() }

// Refreshes names the hosts to which the workers have presented a refresh token.
func (p *Profile) Refreshes() []string { return p.refreshes.Sorted() }

// noteRead names the kind of a read whose URL can take writes too.
func (p *Profile) noteRead(call *provider.Call) {
	name := call.Name
	switch {
	case call.IsGraphQLQuery():
		name = "GraphQL queries by " + name
	case call.AsksForToken():
		name = "requests for a token by " + name
	}
	p.reads.Add(name)
	if call.RefreshesToken() {
		p.refreshes.Add(state.HostOf(call.Name))
	}
}

// Compares implements player.Director. A call that idle workers make too is caused by no job.
func (b *Bench) Compares(p *player.Process, step *history.Step, call *provider.Call, mayCount bool) bool {
	idle, hasJobs := &b.Queue().Idle, b.stage.Load() != nil
	if call.IsRead && !p.IsPublisher() && !b.service.Ignored.Has(call.Name) {
		b.profile.noteRead(call)
	}
	if mayCount {
		step.Shape = state.General(fmt.Sprint(call.Record.Source, call.Record.Values))
	}
	step.IsBackground = !hasJobs || idle.Calls(step) || (!mayCount && idle.Sends(call.Name))
	return mayCount && !step.IsBackground
}
