package wire

import (
	"encoding/binary"
	"strings"
)

// Capabilities.
const (
	longPassword     = 1 << 0
	withDatabase     = 1 << 3
	compress         = 1 << 5
	localFiles       = 1 << 7
	protocol41       = 1 << 9
	ssl              = 1 << 11
	transactions     = 1 << 13
	secureConnection = 1 << 15
	multiStatements  = 1 << 16
	multiResults     = 1 << 17
	pluginAuth       = 1 << 19

	// offered leaves out those that change the form of packets, as all later ones do.
	offered = (pluginAuth<<1 - 1) &^ (compress | localFiles | ssl)
)

// Greeting is the server's first packet, without what differs between connections.
type Greeting struct {
	version, plugin string
	capabilities    uint32
	collation       byte
	offersTLS       bool
}

// ParseGreeting reads the packet of a real server.
func ParseGreeting(data []byte) (g Greeting) {
	r := (&reader{data: data}).packet()
	r.bytes(1) // the protocol's version
	g.version = r.terminated()
	r.bytes(4 + 9) // the ID, and a part of the salt
	g.capabilities = uint32(r.fixed(2))
	g.collation = byte(r.fixed(1))
	r.bytes(2) // the status
	g.capabilities |= uint32(r.fixed(2)) << 16
	r.bytes(11 + 13) // reserved bytes, and the rest of the salt
	g.plugin = r.terminated()
	return g
}

// WithTLS is for a connection whose TLS ends before the real server.
func (g Greeting) WithTLS() Greeting {
	g.offersTLS = true
	return g
}

// AsksForTLS reports whether a client's first packet is the short one that precedes a handshake.
func AsksForTLS(body []byte) bool {
	const size = 32
	return len(body) == size && binary.LittleEndian.Uint32(body)&ssl != 0
}

// Packet returns the greeting for one connection.
func (g Greeting) Packet(id uint32) []byte {
	const salt, autocommit = "no-password-required", 2
	capabilities := g.capabilities & offered
	if g.offersTLS {
		capabilities |= ssl
	}
	flags := binary.LittleEndian.AppendUint32(nil, capabilities)
	body := binary.LittleEndian.AppendUint32([]byte("\x0a"+g.version+"\x00"), id)
	body = append(body, salt[:8]...)
	body = append(body, 0, flags[0], flags[1], g.collation, autocommit, 0, flags[2], flags[3], byte(len(salt)+1))
	return Packet(0, append(body, strings.Repeat("\x00", 10)+salt[8:]+"\x00"+g.plugin+"\x00"...))
}

// Login is a client's answer to the greeting, without its user and its password.
type Login struct {
	capabilities uint32
	collation    byte
	database     string
}

// NewLogin is for a client that sends scripts in UTF-8.
func NewLogin(database string) Login {
	const utf8mb4 = 45
	return Login{longPassword | protocol41 | transactions | multiStatements | multiResults, utf8mb4, database}
}

// ParseLogin reads the body of a client's first packet, or of its first under TLS.
func ParseLogin(body []byte) (l Login, valid bool) {
	r := reader{data: body}
	l.capabilities = uint32(r.fixed(4))
	r.bytes(4) // the largest packet
	l.collation = byte(r.fixed(1))
	r.bytes(23)
	r.terminated() // the user
	r.counted()    // the password
	if l.capabilities&withDatabase != 0 {
		l.database = r.terminated()
	}
	return l, !r.isShort && l.capabilities&protocol41 != 0
}

// SendsScripts reports whether a request may have several statements.
func (l Login) SendsScripts() bool { return l.capabilities&multiStatements != 0 }

// Packet logs in as root.
func (l Login) Packet(g Greeting) []byte {
	body := binary.LittleEndian.AppendUint32(nil, l.capabilities&offered|withDatabase|secureConnection|pluginAuth)
	body = append(body, 0, 0, 0, 0, l.collation)
	return Packet(1, append(body, strings.Repeat("\x00", 23)+"root\x00\x00"+l.database+"\x00"+g.plugin+"\x00"...))
}

// LoginAnswer returns only the last packet of an authentication: its OK, or its error.
func LoginAnswer(data []byte) []byte {
	var last reader
	for all := (reader{data: data}); len(all.data) > 0 && !all.isShort; {
		last = all.packet()
	}
	return Packet(2, last.data)
}
