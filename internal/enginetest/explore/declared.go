package explore

import "github.com/fencepost-sim/fencepost/faults"

// DeclaredFaults returns a fault for each entry of Declared.
func DeclaredFaults() []faults.Fault { return declaredFaults() }
