package lockstep

// The address that Setup gets. A Unix socket can be named only in the query of a URL, and a library
// that drops the query would migrate the developer's own server on its default port.

import (
	"fmt"
	"io"
	"net"
	"os"
	"strconv"
	"strings"
	"sync"
)

// Forward serves a Unix socket on a free loopback port, until stop is called.
func Forward(socket string) (address string, stop func(), err error) {
	return Listen(func(client net.Conn) { relay(client, socket) })
}

// Listen serves this user's connections to a free loopback port, until stop is called.
func Listen(serve func(client net.Conn)) (address string, stop func(), err error) {
	listener, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		return "", nil, err
	}
	var running sync.WaitGroup
	running.Go(func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			defer client.Close() // Setup may leave a pool open
			running.Go(func() {
				defer client.Close()
				// The server trusts every client, and any user of the machine can reach a port.
				table, _ := os.ReadFile("/proc/net/tcp") // some sandboxes have none
				if !ofOtherUser(string(table), client.RemoteAddr().(*net.TCPAddr).Port, client.LocalAddr().(*net.TCPAddr).Port) {
					serve(client)
				}
			})
		}
	})
	return listener.Addr().String(), func() { listener.Close(); running.Wait() }, nil
}

// relay copies both ways, until either side closes.
func relay(client net.Conn, socket string) {
	server, err := net.Dial("unix", socket)
	if err != nil {
		return
	}
	var sending sync.WaitGroup
	sending.Go(func() {
		_, _ = io.Copy(server, client)
		server.Close()
	})
	_, _ = io.Copy(client, server)
	client.Close()
	sending.Wait()
}

// ofOtherUser reports whether the kernel's table of sockets gives a connection to another user.
func ofOtherUser(table string, fromPort, toPort int) bool {
	const localColumn, remoteColumn, userColumn = 1, 2, 7
	for line := range strings.Lines(table) {
		if row := strings.Fields(line); len(row) > userColumn &&
			strings.HasSuffix(row[localColumn], fmt.Sprintf(":%04X", fromPort)) &&
			strings.HasSuffix(row[remoteColumn], fmt.Sprintf(":%04X", toPort)) {
			return row[userColumn] != strconv.Itoa(os.Geteuid())
		}
	}
	return false
}
