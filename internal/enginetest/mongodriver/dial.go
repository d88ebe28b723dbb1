package mongodriver

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.mongodb.org/mongo-driver/v2/x/mongo/driver/topology"

	"github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
	"github.com/fencepost-sim/fencepost/sim"
)

// Ordinary code can connect on its own, with any driver version, through a URI whose host only this
// package resolves.

// domain is the suffix of simulated hosts. Drivers treat it as a Unix socket path, so a client
// without Dialer fails at once instead of doing a real DNS lookup.
const domain = ".fencepost.sock"

var (
	hosts sync.Map // host → *client
	// lastHost numbers the hosts of the worlds that have no kernel.
	lastHost atomic.Int64
)

// host is a name in a connection string. Drivers quote it in their errors, so it must not depend on
// other runs. Without the deterministic runtime a dial cannot tell its world, so the kernel is nil
// and the name is unique in the program.
type host struct {
	kernel *simos.Kernel
	name   string
}

func (c *Clients) nextHost() host {
	kernel := world.Of(c.world).Kernel()
	number := int64(len(c.hosts) + 1)
	if kernel == nil {
		number = lastHost.Add(1)
	}
	return host{kernel, fmt.Sprintf("p%d%s", number, domain)}
}

// For code that creates its own client; see simtest.Main.
func init() { topology.DefaultDialer = Dialer{topology.DefaultDialer} }

// URI returns a connection string by which ordinary code in the process's current incarnation
// reaches the world's database.
func (c *Clients) URI(p *sim.Process) string {
	host := c.nextHost()
	connected := &client{world: c.world, connection: connect(p), server: c.server, used: c.used, dialed: new(atomic.Bool)}
	c.bindChanged(connected.connection)
	hosts.Store(host, connected)
	c.hosts = append(c.hosts, host)
	return "mongodb://" + host.name + "/" + sim.Database + "?directConnection=true&serverMonitoringMode=poll&heartbeatFrequencyMS=60000"
}

// Unheard reports whether some URI was handed out but never dialed.
func (c *Clients) Unheard() bool {
	return slices.ContainsFunc(c.hosts, func(h host) bool {
		known, _ := hosts.Load(h)
		return !known.(*client).dialed.Load()
	})
}

// Close unregisters the world's URIs.
func (c *Clients) Close() {
	for _, host := range c.hosts {
		hosts.Delete(host)
	}
}

// Dialer connects to the databases of simulated worlds, and leaves other addresses to Next.
type Dialer struct{ Next topology.Dialer }

// DialContext implements the drivers' ContextDialer.
func (d Dialer) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	name, _, _ := strings.Cut(address, ":")
	known, ours := hosts.Load(host{simos.CurrentKernel(), name})
	switch {
	case ours:
	case strings.HasSuffix(name, domain):
		return nil, opError("dial", fmt.Errorf("%s: the simulated world is over", name))
	default:
		return d.Next.DialContext(ctx, network, address)
	}
	owner := known.(*client)
	owner.dialed.Store(true)
	if owner.connection.IsCutOff() {
		return nil, opError("dial", errors.New("the server cannot be reached"))
	}
	c := &conn{client: client{world: owner.world, connection: owner.connection, server: owner.server, used: owner.used, ownMonitor: true}}
	c.open, c.close = context.WithCancelCause(context.Background())
	return c, nil
}

func opError(operation string, err error) error {
	return &net.OpError{Op: operation, Net: "tcp", Addr: modelAddress{}, Err: err}
}

type modelAddress struct{}

func (modelAddress) Network() string { return "tcp" }
func (modelAddress) String() string  { return string(serverAddress) }

// conn is one driver connection. The exchange happens when the driver reads the reply.
type conn struct {
	client
	open    context.Context
	close   context.CancelCauseFunc
	request []byte
	reply   []byte

	mutex    sync.Mutex
	deadline time.Time // of reads
}

// Write takes a request, or a part of one.
func (c *conn) Write(part []byte) (int, error) {
	if c.open.Err() != nil {
		return 0, opError("write", net.ErrClosed)
	}
	c.request = append(c.request, part...)
	complete := len(c.request) >= bodyAt && len(c.request) >= int(binary.LittleEndian.Uint32(c.request))
	if complete && isMessage(c.request) && binary.LittleEndian.Uint32(c.request[headerSize:])&flagMoreToCome != 0 {
		return len(part), c.exchangeNow()
	}
	return len(part), nil
}

func (c *conn) exchangeNow() error {
	c.mutex.Lock()
	deadline := c.deadline
	c.mutex.Unlock()
	ctx, stop := c.open, func() {}
	if !deadline.IsZero() {
		ctx, stop = context.WithDeadline(c.open, deadline)
	}
	defer stop()
	if len(c.request) == 0 { // the driver's liveness check
		<-ctx.Done()
		return c.failure(ctx, nil)
	}
	request := c.request
	c.request = nil
	reply, err := c.client.exchange(ctx, request)
	if err != nil {
		return c.failure(ctx, err)
	}
	c.reply = reply
	return nil
}

func (c *conn) failure(ctx context.Context, err error) error {
	switch {
	case c.open.Err() != nil:
		return opError("read", net.ErrClosed)
	case ctx.Err() != nil:
		return opError("read", os.ErrDeadlineExceeded)
	}
	c.close(err)
	return opError("read", err)
}

// Read waits for the reply to what was written.
func (c *conn) Read(into []byte) (int, error) {
	if len(c.reply) == 0 {
		if err := c.exchangeNow(); err != nil {
			return 0, err
		}
	}
	n := copy(into, c.reply)
	c.reply = c.reply[n:]
	return n, nil
}

func (c *conn) Close() error {
	c.close(net.ErrClosed)
	return nil
}

func (c *conn) LocalAddr() net.Addr  { return modelAddress{} }
func (c *conn) RemoteAddr() net.Addr { return modelAddress{} }

func (c *conn) SetDeadline(at time.Time) error { return c.SetReadDeadline(at) }

func (c *conn) SetReadDeadline(at time.Time) error {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	c.deadline = at
	return nil
}

// SetWriteDeadline does nothing: writing takes no time.
func (c *conn) SetWriteDeadline(time.Time) error { return nil }
