package netguard

// A resolver drops a reply that does not come from the server that it has asked (RFC 5452, 9.1).
// So the guard makes the replies of Policy.Resolver seem to come from there.

import (
	"bytes"
	"encoding/binary"
	"os"

	"golang.org/x/sys/unix"

	"github.com/fencepost-sim/fencepost/internal/chaos/seccomp"
)

const dnsPort = 53

// lookup is a socket that has been led to the resolver.
type lookup struct {
	server address
	// changed has the addresses that the guard has overwritten, as they were before.
	changed []address
}

func (g *guard) noteLookup(s socket, asked address) {
	if g.lookups[s.inode] == nil {
		g.lookups[s.inode] = &lookup{}
	}
	l := g.lookups[s.inode]
	l.server = asked
	l.changed = append(l.changed, asked)
}

// receive takes a call that may ask who has sent a datagram.
func (g *guard) receive(call *seccomp.Call) seccomp.Answer {
	if len(g.lookups) == 0 {
		return seccomp.Continue
	}
	s, _ := socketOf(call) // what is no socket has no lookup
	l := g.lookups[s.inode]
	if l == nil {
		return seccomp.Continue
	}
	memory, err := call.Memory()
	if err != nil {
		return seccomp.Continue
	}
	defer memory.Close()
	g.restore(l, memory)
	l.showServer(call, memory)
	return seccomp.Continue
}

// restore undoes the changes that are still there. musl compares the sender with the very address
// that it has sent to, while c-ares has sent to a copy.
func (g *guard) restore(l *lookup, memory *os.File) {
	for _, original := range l.changed {
		present := make([]byte, len(original.raw))
		if _, err := memory.ReadAt(present, original.at); err == nil && bytes.Equal(present, original.with(g.Resolver).raw) {
			_ = original.write(memory) // the caller may have died
		}
	}
	l.changed = nil
}

// showServer fills in the sender, and sets the room for it to zero. The kernel then leaves the
// address alone, and still reports its length.
func (l *lookup) showServer(call *seccomp.Call, memory *os.File) {
	at, roomAt := call.Args[4], int64(call.Args[5])
	if call.Syscall == unix.SYS_RECVMSG {
		at, _, _ = nameOfMessage(memory, int64(call.Args[1])) // it is 0 after an error
		roomAt = int64(call.Args[1]) + nameLengthAt
	}
	var room [4]byte
	if _, err := memory.ReadAt(room[:], roomAt); err != nil || at == 0 {
		return
	}
	size := min(len(l.server.raw), int(binary.NativeEndian.Uint32(room[:])))
	if (address{int64(at), l.server.raw[:size]}).write(memory) == nil {
		_, _ = memory.WriteAt(make([]byte, len(room)), roomAt) // the caller may have died
	}
}
