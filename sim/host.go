package sim

import (
	"context"
	"encoding/hex"
	"runtime"
	"time"

	"github.com/fencepost-sim/fencepost/engine/host"
	"github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/observe"
)

// simulatedHost is the Host of one incarnation of a process.
type simulatedHost struct {
	process *Process
	inst    *world.Instance
}

var (
	_ host.Host        = (*simulatedHost)(nil)
	_ observe.Observer = (*simulatedHost)(nil)
)

// task returns the running task. It unwinds the task if the process is dead.
func (h *simulatedHost) task() *world.Task { return h.inst.Task() }

func (h *simulatedHost) Now() time.Time { return h.process.core.Now() }

func (h *simulatedHost) Monotonic() time.Duration {
	return h.process.core.Uptime() + time.Duration(h.process.index%2)*uptime
}

// uptime is the initial monotonic time of every second process. It exposes code that mistakes a
// zero time for a recent one.
const uptime = 1000 * time.Hour

// NewID returns a UUIDv7 (RFC 9562, section 5.7) from the process's clock and seeded generator.
func (h *simulatedHost) NewID() string {
	milliseconds := uint64(h.Now().UnixMilli())
	low, high := h.process.ids.Next(), h.process.ids.Next()
	var id [16]byte
	for i := range 6 {
		id[i] = byte(milliseconds >> (40 - 8*i))
	}
	for i := range 8 {
		id[8+i] = byte(low >> (8 * i))
	}
	id[6] = 0x70 | byte(high)&0x0F
	id[7] = byte(high >> 8)
	id[8] = 0x80 | id[8]&0x3F
	var text [36]byte
	hex.Encode(text[0:8], id[0:4])
	hex.Encode(text[9:13], id[4:6])
	hex.Encode(text[14:18], id[6:8])
	hex.Encode(text[19:23], id[8:10])
	hex.Encode(text[24:36], id[10:16])
	text[8], text[13], text[18], text[23] = '-', '-', '-', '-'
	return string(text[:])
}

func (h *simulatedHost) Go(name string, run func()) { h.spawn(name, run) }

func (h *simulatedHost) spawn(name string, run func()) *world.Task {
	h.task()
	w := h.process.world
	task := w.core.Spawn(h.process.core, name, run)
	if name == protocol.PollerTask && w.skipsIdlePolls() {
		w.idle.pollers[task] = true
	}
	return task
}

func (h *simulatedHost) Sleep(ctx context.Context, wait time.Duration) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	h.task().Sleep(ctx, h.process.core.TrueTime(max(0, wait)))
	return context.Cause(ctx)
}

// GiveWay yields, like the real host, unless the call has already yielded (a Store call does,
// twice).
func (h *simulatedHost) GiveWay(call func()) {
	t, step := h.task(), h.process.world.core.Step()
	call()
	if h.process.world.core.Step() == step {
		t.Pause()
	}
}

// Enter yields first, because other tasks may be running when a caller enters.
func (h *simulatedHost) Enter(run func()) {
	if !h.process.world.core.InTask() {
		// The context is never done, so an error means the run is over. Enter cannot return it.
		if h.inst.Ask(context.Background(), "", "enter", nil, run) != nil {
			runtime.Goexit()
		}
		return
	}
	h.task().Pause()
	run()
}

func (h *simulatedHost) NewSignal() host.Signal {
	return pollerSignal{h.inst.NewSignal(), h.process.world}
}
