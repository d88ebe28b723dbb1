package overlay

import (
	"fmt"
	"strings"
)

// atomicFunction is a function of package sync/atomic.
type atomicFunction struct {
	operation, parameters, result string // T stands for the type
	typeName                      string
}

func atomicFunctions() (all []atomicFunction) {
	for _, f := range []atomicFunction{
		{"Load", "", "T", "Pointer"}, {"Store", "v T", "", "Pointer"}, {"Swap", "v T", "T", "Pointer"},
		{"CompareAndSwap", "old, v T", "bool", "Pointer"},
		{"Add", "v T", "T", ""}, {"And", "v T", "T", ""}, {"Or", "v T", "T", ""},
	} {
		if f.typeName != "" {
			all = append(all, f)
		}
		for _, f.typeName = range []string{"Int32", "Int64", "Uint32", "Uint64", "Uintptr"} {
			all = append(all, f)
		}
	}
	return all
}

func (f atomicFunction) name() string { return f.operation + f.typeName }

// arguments are those after the address.
func (f atomicFunction) arguments() string { return strings.TrimSuffix(f.parameters, " T") }

func (f atomicFunction) signature() string {
	return f.goType("(addr *T, " + f.parameters + ") " + f.result)
}

// goType puts the function's type in place of T.
func (f atomicFunction) goType(code string) string {
	return strings.ReplaceAll(code, "T", strings.Replace(strings.ToLower(f.typeName), "pointer", "unsafe.Pointer", 1))
}

// preemptibleAtomics returns a file for package sync/atomic. It has a twin of each function, and of
// each method of Pointer, that may switch goroutines first. The rewriter calls the twins.
func preemptibleAtomics() string {
	const preempt = "runtime.SimPreemptAtomic(sys.GetCallerPC())"
	var out strings.Builder
	out.WriteString("package atomic\n\nimport (\"internal/runtime/sys\"; \"runtime\"; \"unsafe\")\n")
	for _, f := range atomicFunctions() {
		call := "return "
		if f.result == "" {
			call = ""
		}
		if f.typeName == "Pointer" {
			signature := strings.ReplaceAll("("+f.parameters+") "+f.result, "T", "*T")
			fmt.Fprintf(&out, "func (x *Pointer[T]) Sim%s%s { %s; %sx.%[1]s(%[5]s) }\n",
				f.operation, signature, preempt, call, f.arguments())
		}
		fmt.Fprintf(&out, "func Sim%s%s { %s; %s%[1]s(addr, %[5]s) }\n", f.name(), f.signature(), preempt, call, f.arguments())
	}
	return out.String()
}
