package provider

// A DNS server, so that every name resolves without a network, and a direct connection can be told
// by its host.

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"net/netip"
	"os"
	"regexp"
	"strings"
	"sync"
	"time"

	"golang.org/x/net/dns/dnsmessage"

	"github.com/fencepost-sim/fencepost/internal/chaos/clock"
)

// Resolver gives each name an address of its own on loopback. An allowed host gets its real ones.
type Resolver struct {
	routes *Routes
	clock  *clock.Clock
	conn   *net.UDPConn
	// domains are those that a client may append to a name.
	domains []string

	mu        sync.Mutex
	last      netip.Addr
	addresses map[string]netip.Addr
	names     map[netip.Addr]string
}

var searchDomains = regexp.MustCompile(`(?m)^(?:search|domain)\s(.*)`)

func newResolver(routes *Routes, clock *clock.Clock) (*Resolver, error) {
	conn, err := net.ListenUDP("udp4", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		return nil, err
	}
	r := &Resolver{
		routes: routes, clock: clock, conn: conn, last: netip.AddrFrom4([4]byte{127, 77, 0, 0}),
		addresses: map[string]netip.Addr{}, names: map[netip.Addr]string{},
	}
	settings, _ := os.ReadFile("/etc/resolv.conf") // there may be none
	for _, line := range searchDomains.FindAllSubmatch(settings, -1) {
		r.domains = strings.Fields(string(line[1]))
	}
	go r.serve()
	return r, nil
}

// ResolverAddress returns where the resolver takes queries.
func (r *Resolver) ResolverAddress() netip.AddrPort {
	return netip.MustParseAddrPort(r.conn.LocalAddr().String())
}

// NameOf returns the name that has resolved to an address, or else the address.
func (r *Resolver) NameOf(address netip.Addr) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	if name, ok := r.names[address]; ok {
		return name
	}
	return address.String()
}

func (r *Resolver) close() error { return r.conn.Close() }

func (r *Resolver) serve() {
	buffer := make([]byte, 4096)
	for {
		n, client, err := r.conn.ReadFromUDPAddrPort(buffer)
		if err != nil {
			return
		}
		done := r.clock.Busy()
		if reply := r.answer(buffer[:n]); reply != nil {
			_, _ = r.conn.WriteToUDPAddrPort(reply, client) // the client asks again
		}
		done()
	}
}

const dnsPort = "53"

// serveStream serves DNS over TCP, where each message follows its length.
func (r *Resolver) serveStream(conn net.Conn) {
	for {
		var length uint16
		if binary.Read(conn, binary.BigEndian, &length) != nil {
			return
		}
		query := make([]byte, length)
		if _, err := io.ReadFull(conn, query); err != nil {
			return
		}
		reply := r.answer(query)
		_, _ = conn.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(reply))), reply...)) // the next read fails too
	}
}

// answer returns nil for what is no query.
func (r *Resolver) answer(query []byte) []byte {
	var message dnsmessage.Message
	if message.Unpack(query) != nil || len(message.Questions) != 1 {
		return nil
	}
	reply, _ := r.reply(message).Pack() // the question has been unpacked
	return reply
}

// reply has only addresses of IPv4.
func (r *Resolver) reply(query dnsmessage.Message) *dnsmessage.Message {
	question := query.Questions[0]
	reply := &dnsmessage.Message{
		ID: query.ID, Response: true, RecursionDesired: query.RecursionDesired, RecursionAvailable: true, Questions: query.Questions,
	}
	if question.Type != dnsmessage.TypeA {
		return reply
	}
	for _, address := range r.lookUp(strings.ToLower(strings.TrimSuffix(question.Name.String(), "."))) {
		reply.Answers = append(reply.Answers, dnsmessage.Resource{
			Header: dnsmessage.ResourceHeader{Name: question.Name, Class: dnsmessage.ClassINET},
			Body:   &dnsmessage.AResource{A: address.As4()},
		})
	}
	return reply
}

func (r *Resolver) lookUp(name string) (addresses []netip.Addr) {
	for _, domain := range r.domains {
		short, ok := strings.CutSuffix(name, "."+domain)
		if ok && !r.routes.allowsHost(name) && (r.routes.allowsHost(short) || strings.Contains(short, ".")) {
			name = short
		}
	}
	if name == localHost { // c-ares asks for it, where others read /etc/hosts
		return []netip.Addr{netip.AddrFrom4([4]byte{127, 0, 0, 1})}
	}
	isAllowed := r.routes.allowsHost(name)
	if isAllowed {
		addresses = resolve(context.Background(), "ip4", name)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if !isAllowed {
		if !r.addresses[name].IsValid() {
			r.last = r.last.Next()
			r.addresses[name] = r.last
		}
		addresses = []netip.Addr{r.addresses[name]}
	}
	for _, address := range addresses {
		if !isAllowed || !address.IsLoopback() { // an allowed name must not open the rest of this machine
			r.names[address] = name
		}
	}
	return addresses
}

// resolve returns the real addresses of a host. One that is unknown has none.
func resolve(ctx context.Context, network, host string) []netip.Addr {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	addresses, _ := net.DefaultResolver.LookupNetIP(ctx, network, host)
	for i := range addresses {
		addresses[i] = addresses[i].Unmap()
	}
	return addresses
}
