// Package provider stands in for the outside services that a worker calls by HTTP, gRPC or SMTP. It
// records each call, and answers it on this machine, unless the user's [Routes] say otherwise.
//
// Each process gets an [Endpoint] of its own, so the port tells who has called. An endpoint is an
// HTTP proxy, a server for each variable that the user has named, and one for each address that the
// process connects to directly. It opens TLS with a certificate authority that exists only for the
// run.
package provider

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/netip"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
)

// Routes says how a worker's calls arrive, and who answers them. The zero value takes them through
// the proxy variables, and answers all of them itself.
type Routes struct {
	variables []string
	mocks     map[string]*mock // by variable or host, with or without a port, in lower case
	allowed   []*address
	keyRules  []*keyRule
	notes     notes
}

// mock is a server of the user's that answers the calls of a host or a variable.
type mock struct {
	host     string
	server   *url.URL
	isCalled atomic.Bool
}

// address is a host, in which * matches anything, and a port that is empty for all. For a Unix
// socket, the host is its path.
type address struct {
	host, port string
	isUsed     atomic.Bool // by a worker
}

var (
	variableName = regexp.MustCompile(`^[A-Za-z_]\w*$`)
	hostName     = regexp.MustCompile(`^[\w*.:-]+$`)
	mockName     = regexp.MustCompile(`^([\w.-]+)(:\d+)?$`)
	headerName   = regexp.MustCompile(`^[\w-]+$`)
)

// AddVariable names an environment variable that gets the provider's URL. Its name stands for the
// host in the calls that arrive there.
func (r *Routes) AddVariable(name string) error {
	r.variables = append(r.variables, name)
	return CheckVariable(name, "PAYMENTS_URL")
}

// CheckVariable returns an error, with an example, unless a name is that of an environment
// variable.
func CheckVariable(name, example string) error {
	if !variableName.MatchString(name) {
		return errors.New("must be the name of an environment variable, without a dollar sign, such as " + example)
	}
	return nil
}

// AddMock takes HOST=URL or HOST:PORT=URL, and lets that server answer the calls of the host. A
// variable may stand for the host.
func (r *Routes) AddMock(text string) error {
	name, target, _ := strings.Cut(text, "=")
	server, err := url.Parse(target)
	parts := mockName.FindStringSubmatch(name)
	if err != nil || parts == nil || server.Host == "" || (server.Scheme != "http" && server.Scheme != "https") {
		return errors.New("must be a host or a variable of --url-env, and the URL of your mock, such as pay.example=http://127.0.0.1:8080")
	}
	if r.mocks == nil {
		r.mocks = map[string]*mock{}
	}
	r.mocks[hostInName(parts[1])+parts[2]] = &mock{host: name, server: server}
	return nil
}

// mockOf returns the server that answers the calls to a port of a host, or nil.
func (r *Routes) mockOf(host, port string) *url.URL {
	m := cmp.Or(r.mocks[nameOf(host, port)], r.mocks[hostInName(host)])
	if m != nil {
		m.isCalled.Store(true)
		return m.server
	}
	for _, m := range r.mocks { // the worker may call a mock at its own address
		if isLocal(host) && isLocal(m.server.Hostname()) && portOf(m.server) == port {
			return &url.URL{Scheme: m.server.Scheme, Host: m.server.Host}
		}
	}
	return nil
}

// UnusedMocks lists the hosts and variables of AddMock that no call has named.
func (r *Routes) UnusedMocks() (hosts []string) {
	for _, m := range r.mocks {
		if !m.isCalled.Load() {
			hosts = append(hosts, m.host)
		}
	}
	slices.Sort(hosts)
	return hosts
}

// Allow takes HOST, HOST:PORT or the path of a Unix socket, and lets connections go there
// unrecorded.
func (r *Routes) Allow(text string) error {
	if isUnixSocket(text) {
		r.allowed = append(r.allowed, &address{host: path.Clean(text)})
		return nil
	}
	host, port, err := net.SplitHostPort(text)
	if err != nil {
		host = text
	}
	_, portErr := strconv.ParseUint(port, 10, 16)
	if !hostName.MatchString(host) || (port != "" && portErr != nil) {
		return errors.New("must be a host, with or without a port, such as localhost:6379, or the absolute path of a Unix socket")
	}
	r.allowed = append(r.allowed, &address{host: strings.ToLower(host), port: port})
	return nil
}

// Allowed lists the hosts whose calls are not recorded.
func (r *Routes) Allowed() (hosts []string) {
	for _, a := range r.allowed {
		hosts = append(hosts, a.String())
	}
	return hosts
}

// Uncovered lists the allowed hosts to which a worker has connected.
func (r *Routes) Uncovered() (hosts []string) {
	for _, a := range r.allowed {
		if a.isUsed.Load() {
			hosts = append(hosts, a.String())
		}
	}
	return hosts
}

func (a *address) String() string { return strings.TrimSuffix(net.JoinHostPort(a.host, a.port), ":") }

func (a *address) hasHost(host string) bool {
	matches, _ := path.Match(a.host, strings.ToLower(host)) // Allow has checked the pattern
	return matches || (isLocal(a.host) && isLocal(host))
}

func (r *Routes) allowsHost(host string) bool {
	return slices.ContainsFunc(r.allowed, func(a *address) bool { return a.hasHost(host) })
}

// isUnixSocket holds for an absolute path, and for an abstract name.
func isUnixSocket(name string) bool {
	return strings.HasPrefix(name, "/") || strings.HasPrefix(name, "@")
}

// AllowsUnix reports whether the user has excepted a Unix socket.
func (r *Routes) AllowsUnix(socket string, isWorker bool) bool {
	for _, a := range r.allowed {
		if matches, _ := path.Match(a.host, socket); matches && isUnixSocket(a.host) { // a bad pattern matches nothing
			a.isUsed.CompareAndSwap(false, isWorker)
			return true
		}
	}
	return false
}

// allows reports whether the user has excepted a connection. If only its IP address is known, the
// allowed names are resolved.
func (r *Routes) allows(ctx context.Context, host, port string, isWorker bool) bool {
	ip, _ := netip.ParseAddr(host) // a name is no address
	for _, a := range r.allowed {
		if isUnixSocket(a.host) || (a.port != "" && a.port != port) {
			continue
		}
		if a.hasHost(host) || (ip.IsValid() && !strings.Contains(a.host, "*") && slices.Contains(resolve(ctx, "ip", a.host), ip)) {
			a.isUsed.CompareAndSwap(false, isWorker)
			return true
		}
	}
	return false
}

// hostInName returns a host as the name of a call has it. The port of a mock on this machine is no
// part of that, since each worker may have its own.
func hostInName(host string) string {
	if isLocal(host) {
		return localHost
	}
	return strings.ToLower(host)
}

// nameOf returns an address as a result names it.
func nameOf(host, port string) string { return net.JoinHostPort(hostInName(host), port) }

// localHost stands for every name and address of this machine's loopback.
const localHost = "localhost"

func isLocal(host string) bool {
	ip, err := netip.ParseAddr(host)
	return strings.EqualFold(host, localHost) || (err == nil && (ip.Unmap().IsLoopback() || ip.IsUnspecified()))
}
