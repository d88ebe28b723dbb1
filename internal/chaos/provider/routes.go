// Package provider stands in for the outside services that a worker calls over HTTP. It records
// each call, and answers it on this machine, unless the user's [Routes] say otherwise.
//
// Each process gets an [Endpoint] of its own, so the port tells who has called. An endpoint is an
// HTTP proxy, which opens TLS with a certificate authority that exists only for the run, and a
// plain server for each variable that the user has named.
package provider

import (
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
	"time"
)

// Routes says how a worker's calls arrive, and who answers them. The zero value takes them through
// the proxy variables, passes those for this machine on, and answers the others itself.
type Routes struct {
	variables  []string
	mocks      map[string]*mock // by host or variable, in lower case
	allowed    []address
	keyHeaders []string
}

// mock is a server of the user's that answers the calls of a host or a variable.
type mock struct {
	host     string
	server   *url.URL
	isCalled atomic.Bool
}

// address is a host, in which * matches anything, and a port that is empty for all.
type address struct{ host, port string }

var (
	variableName = regexp.MustCompile(`^[A-Za-z_]\w*$`)
	hostName     = regexp.MustCompile(`^[\w*.:-]+$`)
	headerName   = regexp.MustCompile(`^[\w-]+$`)
)

// AddVariable names an environment variable that gets the provider's URL. Its name stands for the
// host in the calls that arrive there.
func (r *Routes) AddVariable(name string) error {
	if !variableName.MatchString(name) {
		return errors.New("must be the name of an environment variable, such as PAYMENTS_URL")
	}
	r.variables = append(r.variables, name)
	return nil
}

// AddMock takes HOST=URL, and lets that server answer the calls of the host or the variable.
func (r *Routes) AddMock(text string) error {
	host, target, _ := strings.Cut(text, "=")
	server, err := url.Parse(target)
	if err != nil || !headerName.MatchString(strings.ReplaceAll(host, ".", "")) || server.Host == "" ||
		(server.Scheme != "http" && server.Scheme != "https") {
		return errors.New("must be a host or a variable of --url-env, and the URL of your mock, such as pay.example=http://127.0.0.1:8080")
	}
	if r.mocks == nil {
		r.mocks = map[string]*mock{}
	}
	r.mocks[strings.ToLower(host)] = &mock{host: host, server: server}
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

// Allow takes HOST or HOST:PORT, and lets connections go there unrecorded.
func (r *Routes) Allow(text string) error {
	host, port, err := net.SplitHostPort(text)
	if err != nil {
		host = text
	}
	_, portErr := strconv.ParseUint(port, 10, 16)
	if !hostName.MatchString(host) || (port != "" && portErr != nil) {
		return errors.New("must be a host, with or without a port, such as localhost:6379")
	}
	r.allowed = append(r.allowed, address{strings.ToLower(host), port})
	return nil
}

// AddKeyHeader names a further header that has an idempotency key.
func (r *Routes) AddKeyHeader(name string) error {
	if !headerName.MatchString(name) {
		return errors.New("must be the name of a header, such as PayPal-Request-Id")
	}
	r.keyHeaders = append(r.keyHeaders, name)
	return nil
}

// Allowed lists the hosts whose calls are not recorded.
func (r *Routes) Allowed() (hosts []string) {
	for _, a := range r.allowed {
		hosts = append(hosts, strings.TrimSuffix(net.JoinHostPort(a.host, a.port), ":"))
	}
	return hosts
}

func (r *Routes) allows(host, port string) bool {
	return slices.ContainsFunc(r.allowed, func(a address) bool {
		matches, _ := path.Match(a.host, strings.ToLower(host)) // Allow has checked the pattern
		return (matches || (isLocal(a.host) && isLocal(host))) && (a.port == "" || a.port == port)
	})
}

// AllowsDirect reports whether the user has excepted a connection that bypasses the proxy. Such a
// connection shows only its IP address, so the allowed names are resolved.
func (r *Routes) AllowsDirect(ctx context.Context, to netip.AddrPort) bool {
	port := strconv.Itoa(int(to.Port()))
	if r.allows(to.Addr().String(), port) {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	return slices.ContainsFunc(r.allowed, func(a address) bool {
		if strings.Contains(a.host, "*") || (a.port != "" && a.port != port) {
			return false
		}
		resolved, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", a.host) // an unknown name allows nothing
		return slices.ContainsFunc(resolved, func(ip netip.Addr) bool { return ip.Unmap() == to.Addr() })
	})
}

// localHost stands for every name and address of this machine's loopback.
const localHost = "localhost"

func isLocal(host string) bool {
	ip, err := netip.ParseAddr(host)
	return strings.EqualFold(host, localHost) || (err == nil && (ip.Unmap().IsLoopback() || ip.IsUnspecified()))
}
