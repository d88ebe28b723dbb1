package simos

// Addresses that processes asked for, and that the simulated network does not have.

import (
	"fmt"
	"net"
	"slices"
	"strings"
)

type missing struct {
	hosts []string
	// local has the address by which a process dialed a port of its own host in vain. It is empty
	// for a port that has had a listener: that dial only came too early or too late.
	local map[portOf]string
}

func (m *missing) add(host string) {
	if !slices.Contains(m.hosts, host) {
		m.hosts = append(m.hosts, host)
	}
}

func (m *missing) refused(port portOf, address string) {
	if _, known := m.local[port]; !known {
		m.set(port, address)
	}
}

func (m *missing) listened(port portOf) { m.set(port, "") }

func (m *missing) set(port portOf, address string) {
	if m.local == nil {
		m.local = map[portOf]string{}
	}
	m.local[port] = address
}

// Missing returns the unknown hosts that processes asked for, and the loopback addresses that they
// dialed and never listened on. k may be nil.
func (k *Kernel) Missing() (hosts, loopback []string) {
	if k == nil {
		return nil, nil
	}
	for _, address := range k.missing.local {
		if address != "" {
			loopback = append(loopback, address)
		}
	}
	return k.missing.hosts, loopback
}

func (k *Kernel) noSuchHost(name string) error {
	known := slices.Clone(k.hosts)
	for _, e := range k.endpoints {
		known = append(known, net.JoinHostPort(e.name, fmt.Sprint(e.address.Port)))
	}
	described := name
	for _, host := range k.ServedHosts() {
		if known = append(known, host+" (for net/http)"); strings.EqualFold(host, name) {
			described += " (World.Serve answers only the clients of net/http)"
		}
	}
	k.missing.add(described)
	problem := "no such host in the simulated network, which has: " + strings.Join(known, ", ")
	return &net.DNSError{Err: problem, Name: name, IsNotFound: true}
}

// wrongPortOfStore refuses an address that no store has, if its host is only that of a store.
func (k *Kernel) wrongPortOfStore(address string) error {
	name, _, _ := net.SplitHostPort(address)
	if slices.ContainsFunc(k.hosts, func(host string) bool { return strings.EqualFold(host, name) }) {
		return nil
	}
	for _, e := range k.endpoints {
		if !e.address.IP.IsLoopback() && e.address.IP.Equal(k.storeIP(name)) {
			hint := fmt.Sprintf("%s listens on port %d", e.name, e.address.Port)
			k.missing.add(fmt.Sprintf("%s (%s)", address, hint))
			return fmt.Errorf("%w (simulated: %s)", errRefused, hint)
		}
	}
	return nil
}
