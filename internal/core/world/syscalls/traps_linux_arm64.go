package syscalls

import "syscall"

// The calls that package syscall does not name on every architecture.
const (
	Fstatat       = syscall.SYS_FSTATAT
	Syncfs        = 267
	Renameat2     = 276
	Getrandom     = 278
	Sendmmsg      = 269
	CopyFileRange = 285
	Pwritev2      = 287
	Statx         = 291

	// No call has these numbers: this architecture has only utimensat.
	Utime, Utimes, Futimesat = 1 << 20, 1<<20 + 1, 1<<20 + 2
)

// OldReads and OldEvents are empty: this architecture never had the old calls.
var OldReads, OldEvents []uintptr

// modernize has nothing to do: this architecture never had the old calls.
func (c *Call) modernize() {}
