package overlay

import (
	"fmt"
	"strings"
)

// preemptibleAtomics returns a file for package sync/atomic. It has a twin of each function, and of
// each method of Pointer, that may switch goroutines first. The rewriter calls the twins.
func preemptibleAtomics() string {
	const preempt = "runtime.SimPreemptAtomic(sys.GetCallerPC())"
	var out strings.Builder
	out.WriteString("package atomic\n\nimport (\"internal/runtime/sys\"; \"runtime\"; \"unsafe\")\n")
	for _, op := range []struct {
		name, parameters, result string // T stands for the type
		integers                 bool
	}{
		{"Load", "", "T", false}, {"Store", "v T", "", false}, {"Swap", "v T", "T", false},
		{"CompareAndSwap", "old, v T", "bool", false},
		{"Add", "v T", "T", true}, {"And", "v T", "T", true}, {"Or", "v T", "T", true},
	} {
		call, arguments := "return ", strings.TrimSuffix(op.parameters, " T")
		if op.result == "" {
			call = ""
		}
		types := []string{"Int32", "Int64", "Uint32", "Uint64", "Uintptr"}
		if !op.integers {
			types = append(types, "Pointer")
			signature := strings.ReplaceAll("("+op.parameters+") "+op.result, "T", "*T")
			fmt.Fprintf(&out, "func (x *Pointer[T]) Sim%s%s { %s; %sx.%[1]s(%[5]s) }\n",
				op.name, signature, preempt, call, arguments)
		}
		for _, name := range types {
			goType := strings.Replace(strings.ToLower(name), "pointer", "unsafe.Pointer", 1)
			signature := strings.ReplaceAll("(addr *T, "+op.parameters+") "+op.result, "T", goType)
			fmt.Fprintf(&out, "func Sim%s%s { %s; %s%[1]s(addr, %[5]s) }\n",
				op.name+name, signature, preempt, call, arguments)
		}
	}
	return out.String()
}
