package broker

// Frames of Kafka's protocol, and the pipes on which they reach kfake.

import (
	"encoding/binary"
	"errors"
	"io"
	"net"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// sizeBytes is the length of the size with which a frame begins.
	sizeBytes = 4
	// maxRequestBytes is Kafka's default of socket.request.max.bytes.
	maxRequestBytes = 100 << 20
)

var errMalformed = errors.New("the request is malformed")

// cutFrame returns the first frame, or nil if that is incomplete.
func cutFrame(data []byte) ([]byte, error) {
	if len(data) < sizeBytes {
		return nil, nil
	}
	size := binary.BigEndian.Uint32(data)
	if size > maxRequestBytes {
		return nil, errMalformed
	}
	if end := sizeBytes + int(size); end <= len(data) {
		return data[:end], nil
	}
	return nil, nil
}

func decodeRequest(frame []byte) (kmsg.Request, error) {
	reader := kbin.Reader{Src: frame[sizeBytes:]}
	request := kmsg.RequestForKey(reader.Int16())
	if request == nil {
		return nil, errMalformed
	}
	request.SetVersion(reader.Int16())
	reader.Int32()          // correlation ID
	reader.NullableString() // client ID
	if request.IsFlexible() {
		kmsg.SkipTags(&reader)
	}
	if !reader.Ok() || request.ReadFrom(reader.Src) != nil {
		return nil, errMalformed
	}
	return request, nil
}

// decodeResponse is not for ApiVersions, which has a header of its own.
func decodeResponse(request kmsg.Request, frame []byte) (kmsg.Response, error) {
	reader := kbin.Reader{Src: frame[sizeBytes:]}
	reader.Int32() // correlation ID
	response := request.ResponseKind()
	if response.IsFlexible() {
		kmsg.SkipTags(&reader)
	}
	return response, response.ReadFrom(reader.Src)
}

// listener gives kfake its ends of the pipes, and the address that it advertises.
type listener struct {
	address string
	conns   chan net.Conn
}

func newListener(address string) *listener { return &listener{address, make(chan net.Conn)} }

func (l *listener) listen(_, _ string) (net.Listener, error) { return l, nil }

func (l *listener) Accept() (net.Conn, error) { return <-l.conns, nil }
func (l *listener) Close() error              { return nil }
func (l *listener) Addr() net.Addr            { return l }
func (l *listener) Network() string           { return "tcp" }
func (l *listener) String() string            { return l.address }

// pipe is a connection to kfake that opens with its first request.
type pipe struct {
	listener *listener
	conn     net.Conn
}

// exchange returns an error if kfake closes the connection.
func (p *pipe) exchange(request []byte) (response []byte, err error) {
	if p.conn == nil {
		ours, theirs := net.Pipe()
		p.conn = ours
		p.listener.conns <- theirs
	}
	if _, err := p.conn.Write(request); err != nil {
		return nil, err
	}
	response = make([]byte, sizeBytes)
	if _, err := io.ReadFull(p.conn, response); err != nil {
		return nil, err
	}
	response = append(response, make([]byte, binary.BigEndian.Uint32(response))...)
	_, err = io.ReadFull(p.conn, response[sizeBytes:])
	return response, err
}

func (p *pipe) call(request kmsg.Request) (kmsg.Response, error) {
	frame, err := p.exchange(kmsg.NewRequestFormatter().AppendRequest(nil, request, 0))
	if err != nil {
		return nil, err
	}
	return decodeResponse(request, frame)
}

func (p *pipe) close() {
	if p.conn != nil {
		p.conn.Close()
	}
}
