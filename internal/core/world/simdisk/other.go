//go:build !linux || !(amd64 || arm64)

package simdisk

import "io/fs"

// Supported reports whether system calls are intercepted on this platform.
const Supported = false

type kernelState struct{}

func (*Storage) release() {}

func (*Storage) useOf(fs.FileInfo) Listed { return Listed{} }

// Process is the open files of one life of a process. Here it has none.
type Process struct{}

// Start returns a process on the disk.
func (*Disk) Start(Host) *Process { return nil }

// Isolate says that the process shares no variables.
func (*Process) Isolate() {}

// Confine keeps the process's changes on its disk.
func (*Process) Confine() {}

// WatchMachine has nothing to watch, since no change goes to a copy here.
func (*Process) WatchMachine(func(path string)) {}

// Wrapped is told of each os.File.
func (*Process) Wrapped(int, func() bool) {}

// Exit closes the process's files.
func (*Process) Exit() {}

// HasSQLiteWriter is false, since locks are not simulated here.
func HasSQLiteWriter(string) bool { return false }

// SQLiteWrites is 0 for the same reason.
func (*Storage) SQLiteWrites(string) int { return 0 }
