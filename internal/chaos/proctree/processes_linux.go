package proctree

// What /proc says of processes. Any of them may exit while it is read, and then has no files.

import (
	"bytes"
	"fmt"
	"os"
	"strconv"
	"strings"
	"syscall"
)

// family has the children of each process, by their IDs.
type family map[int][]int

// processes reads the parent of every process, since not every kernel lists children.
func processes() family {
	all := family{}
	entries, _ := os.ReadDir("/proc")
	for _, entry := range entries {
		id, err := strconv.Atoi(entry.Name())
		if err != nil {
			continue
		}
		stat, _ := os.ReadFile("/proc/" + entry.Name() + "/stat")
		afterName := bytes.Fields(stat[bytes.LastIndexByte(stat, ')')+1:])
		if len(afterName) > 1 {
			parent, _ := strconv.Atoi(string(afterName[1]))
			all[parent] = append(all[parent], id)
		}
	}
	return all
}

// descendantsOf has each parent before its children.
func (f family) descendantsOf(id int) (all []int) {
	for _, child := range f[id] {
		all = append(append(all, child), f.descendantsOf(child)...)
	}
	return all
}

func commandLine(id int) []string {
	line, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", id))
	return strings.FieldsFunc(string(line), func(r rune) bool { return r == 0 })
}

// handles reports whether a process has a handler for a signal.
func handles(id int, signal syscall.Signal) bool {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", id))
	_, rest, _ := strings.Cut(string(status), "SigCgt:")
	var caught uint64
	_, _ = fmt.Sscanf(rest, "%x", &caught)
	return caught&(1<<(signal-1)) != 0
}
