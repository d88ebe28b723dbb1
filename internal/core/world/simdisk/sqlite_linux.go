//go:build amd64 || arm64

package simdisk

// The bytes that SQLite locks. They are part of its file format, so all drivers agree on them.

import (
	"encoding/binary"
	"slices"
	"strings"
	"syscall"

	"github.com/fencepost-sim/fencepost/internal/core/world/syscalls"
)

type byteRange struct{ start, length int64 }

var (
	// With a rollback journal, a writer locks reservedByte. To commit it also locks sharedBytes,
	// which any reader prevents.
	reservedByte = byteRange{1<<30 + 1, 1}
	sharedBytes  = byteRange{1<<30 + 2, 510}
	// With a WAL, a writer locks this byte of the WAL's index.
	walWriteByte = byteRange{120, 1}
)

const walIndexSuffix = "-shm"

func isSQLiteWrite(name string, lock syscall.Flock_t) bool {
	if lock.Type != syscall.F_WRLCK {
		return false
	}
	locked := byteRange{lock.Start, lock.Len}
	if strings.HasSuffix(name, walIndexSuffix) {
		return locked == walWriteByte
	}
	return locked == reservedByte || locked == sharedBytes
}

// HasSQLiteWriter reports whether a write transaction is open on a database file. An exclusive lock
// does not count, since locking_mode=EXCLUSIVE keeps it between transactions. Call it outside the
// simulation.
func HasSQLiteWriter(path string) bool {
	writes := isWriteLocked(path, reservedByte) || isWriteLocked(path+walIndexSuffix, walWriteByte)
	return writes && !isWriteLocked(path, sharedBytes)
}

func isWriteLocked(path string, r byteRange) bool {
	number, err := syscall.Open(path, syscall.O_RDONLY|syscall.O_CLOEXEC, 0)
	if err != nil {
		return false
	}
	defer syscall.Close(number)
	lock := syscall.Flock_t{Type: syscall.F_RDLCK, Start: r.start, Len: r.length}
	err = syscall.FcntlFlock(uintptr(number), getOFDLock, &lock)
	return err == nil && lock.Type == syscall.F_WRLCK
}

// lockForSQLite is an attempt to get a write lock, which a fault may refuse.
func (p *Process) lockForSQLite(number int, d *descriptor, lock syscall.Flock_t) result {
	op := Operation{PointLock, "lock", d.name}
	if (byteRange{lock.Start, lock.Len}) == sharedBytes {
		op.Verb = ExcludeReaders
	}
	if p.host.Fails(op) {
		if strings.HasSuffix(d.name, walIndexSuffix) && !isWriteLocked(procPath(number), walWriteByte) {
			outdateSnapshots(number)
		}
		return syscalls.Fail(syscall.EAGAIN)
	}
	return p.lock(false, func() error {
		if err := syscall.FcntlFlock(uintptr(number), setOFDLock, &lock); err != nil {
			return err
		}
		if p.writeLocks == nil {
			p.writeLocks = map[fileID]int{}
		}
		p.writeLocks[d.id]++
		return nil
	})
}

// outdateSnapshots counts a commit in the header of a WAL's index, as the connection that has held
// the lock would. A transaction that has already read then gets SQLITE_BUSY_SNAPSHOT at each write.
func outdateSnapshots(index int) {
	const commitsAt, isInitializedAt, checksumAt, headerSize = 8, 12, 40, 48
	header := make([]byte, headerSize)
	size, err := syscall.Pread(index, header, 0)
	if err != nil || size < headerSize || header[isInitializedAt] == 0 { // no snapshot exists yet
		return
	}
	order := binary.NativeEndian
	order.PutUint32(header[commitsAt:], order.Uint32(header[commitsAt:])+1)
	var first, second uint32
	for words := range slices.Chunk(header[:checksumAt], 8) {
		first += order.Uint32(words) + second
		second += order.Uint32(words[4:]) + first
	}
	order.PutUint32(header[checksumAt:], first)
	order.PutUint32(header[checksumAt+4:], second)
	// The index has two copies. If the write fails, the other connection has in effect rolled back.
	_, _ = syscall.Pwrite(index, slices.Repeat(header, 2), 0)
}

// SQLiteWrites returns a number that grows with each write transaction on a database file.
func (s *Storage) SQLiteWrites(path string) (count int) {
	for _, name := range []string{path, path + walIndexSuffix} {
		var status syscall.Stat_t
		if syscall.Stat(name, &status) == nil {
			count += s.writeLocks[fileID{status.Dev, status.Ino}]
		}
	}
	return count
}
