package debug

import "runtime"

// simSetting swaps a process's own value of a setting of the runtime. The value has no effect: the
// real one belongs to the test binary.
func simSetting(name string, value, initial int64) (old int64) {
	offset := runtime.SimVariable(name)
	old, *offset = initial+*offset, value-initial
	return old
}

func simMemoryLimit(limit int64) int64 {
	const name, none = "memory limit", 1<<63 - 1
	if limit < 0 { // only a query
		return none + *runtime.SimVariable(name)
	}
	return simSetting(name, limit, none)
}
