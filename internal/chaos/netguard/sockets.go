package netguard

// Who is behind an address of this machine. An attempt to bind proves nothing, since it fails if
// another program is there. So the kernel's tables decide, in which a socket is known by its inode.

import (
	"bufio"
	"iter"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// Sockets has those that some guarded processes have tried to bind. The zero value is empty.
type Sockets struct {
	inodes sync.Map
	unix   sync.Map // the path of each, by its inode
}

// Owner says whose sockets have a port.
type Owner int

// The owners.
const (
	Nobody Owner = iota
	Guarded
	Stranger // at least one is another program's
)

// OwnerOfTCP returns who listens on a port, at any address.
func (s *Sockets) OwnerOfTCP(port uint16) Owner { return s.ownerOf("tcp", port) }

// OwnerOfUDP returns who has bound a port, at any address.
func (s *Sockets) OwnerOfUDP(port uint16) Owner { return s.ownerOf("udp", port) }

func (s *Sockets) ownerOf(protocol string, port uint16) Owner {
	const addressColumn, stateColumn, inodeColumn, listening = 1, 3, 9, "0A"
	owner := Nobody
	for _, table := range []string{protocol, protocol + "6"} {
		for row := range rowsOf(table) {
			if protocol == "tcp" && row[stateColumn] != listening {
				break // the listeners come first
			}
			_, digits, _ := strings.Cut(row[addressColumn], ":")
			if bound, _ := strconv.ParseUint(digits, 16, 16); bound != uint64(port) {
				continue
			}
			if _, ok := s.inodes.Load(row[inodeColumn]); !ok {
				return Stranger
			}
			owner = Guarded
		}
	}
	return owner
}

// hasUnix reports whether one of the sockets is bound to a path.
func (s *Sockets) hasUnix(path string) bool {
	const inodeColumn, pathColumn = 6, 7
	var inodes []string
	for inode, asked := range s.unix.Range {
		if asked == path {
			inodes = append(inodes, inode.(string))
		}
	}
	if len(inodes) == 0 {
		return false
	}
	for row := range rowsOf("unix") {
		if len(row) > pathColumn && slices.Contains(inodes, row[inodeColumn]) {
			return true
		}
	}
	return false
}

// rowsOf reads a table of /proc/net. One that this system lacks is empty.
func rowsOf(table string) iter.Seq[[]string] {
	return func(yield func([]string) bool) {
		file, err := os.Open("/proc/net/" + table)
		if err != nil {
			return
		}
		defer file.Close()
		lines := bufio.NewScanner(file)
		lines.Scan() // the heading
		for lines.Scan() && yield(strings.Fields(lines.Text())) {
		}
	}
}
