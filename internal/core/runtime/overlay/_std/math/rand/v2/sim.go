package rand

import "runtime"

// simSource follows the seed in every simulation but the one that made it. A generator in a package
// variable would otherwise carry its state from run to run.
type simSource struct {
	Source
	owner uint64
}

func simWrap(source Source) Source { return simSource{source, runtime.SimID()} }

func (s simSource) Uint64() uint64 {
	if runtime.SimOn() && runtime.SimID() != s.owner {
		return runtime.SimRand()
	}
	return s.Source.Uint64()
}
