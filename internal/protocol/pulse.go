package protocol

import "github.com/fencepost-sim/fencepost/engine/store"

// PulseDate is no step of the engine: a simulated replica of Pulse gives history a TTL.
const PulseDate store.Point = "pulse.date"
