package stores

// A relayed connection, apart from its protocol.

import (
	"net"
	"sync/atomic"

	"github.com/fencepost-sim/fencepost/internal/chaos/clock"
)

// link joins a client to the server. Only one goroutine takes its requests.
type link struct {
	client, server net.Conn
	clock          *clock.Clock
	// requests has the client's messages. It is closed after gone.
	requests chan []byte
	gone     chan struct{}
	// replies has the server's messages while isAsking is set. All others go to the client at once.
	replies  chan []byte
	isAsking atomic.Bool
}

// framing says where messages end. Each function returns the length of the first, or 0 if that is
// incomplete.
type framing struct {
	request, reply func([]byte) int
	// isUnasked holds for a message that answers no request. isLast holds for the end of a reply.
	isUnasked, isLast func([]byte) bool
}

// pipelined is how many requests of a client may wait in a link.
const pipelined = 1024

func openLink(client net.Conn, socket string, c *clock.Clock, f framing) (*link, error) {
	server, err := net.Dial("unix", socket)
	if err != nil {
		_ = client.Close()
		return nil, err
	}
	l := &link{
		client: client, server: server, clock: c,
		requests: make(chan []byte, pipelined), gone: make(chan struct{}), replies: make(chan []byte, 1),
	}
	go func() {
		defer close(l.requests)
		defer close(l.gone)
		eachMessage(client, f.request, func(message []byte) { l.requests <- message })
	}()
	go l.readReplies(f)
	return l, nil
}

func (l *link) readReplies(f framing) {
	defer l.client.Close()
	defer close(l.replies)
	var reply []byte
	eachMessage(l.server, f.reply, func(message []byte) {
		if !l.isAsking.Load() || f.isUnasked(message) {
			_, _ = l.client.Write(message) // the reader of the client sees a failure too
			return
		}
		reply = append(reply, message...)
		if f.isLast(message) {
			l.isAsking.Store(false)
			l.replies <- reply
			reply = nil
		}
	})
	_, _ = l.client.Write(reply) // the server's last words, such as a fatal error
}

// eachMessage reads a connection until it fails.
func eachMessage(conn net.Conn, length func([]byte) int, visit func(message []byte)) {
	var unread []byte
	buffer := make([]byte, 32<<10)
	for {
		n, err := conn.Read(buffer)
		if err != nil {
			return
		}
		unread = append(unread, buffer[:n]...)
		for n := length(unread); n > 0; n = length(unread) {
			visit(unread[:n:n])
			unread = unread[n:]
		}
	}
}

// ask sends a request, whose reply comes on l.replies. That is nil if the connection has ended.
func (l *link) ask(request []byte) {
	l.isAsking.Store(true)
	l.pass(request)
}

// exchange sends a request that waits for no lock, and returns its reply.
func (l *link) exchange(request []byte) []byte {
	defer l.clock.Busy()()
	l.ask(request)
	return <-l.replies
}

// pass sends a request whose reply goes straight to the client.
func (l *link) pass(request []byte) {
	_, _ = l.server.Write(request) // readReplies sees a failure too
}

// answer reports whether the connection stays open. The clock waits for a pipeline's next request.
func (l *link) answer(reply []byte) bool {
	if reply == nil {
		return false
	}
	defer l.clock.Busy()()
	_, err := l.client.Write(reply)
	if len(l.requests) > 0 {
		clock.ExpectAnswer(l.client)
	}
	return err == nil
}

func (l *link) isGone() bool {
	select {
	case <-l.gone:
		return true
	default:
		return false
	}
}

func (l *link) close() {
	_ = l.client.Close()
	_ = l.server.Close()
	for range l.requests { // its reader may wait for room
	}
}
