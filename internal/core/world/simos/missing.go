package simos

// Addresses that processes asked for, and that the simulated network does not have.

import (
	"fmt"
	"net"
	"slices"
	"strings"
)

func (k *Kernel) addUnknown(host string) {
	if !slices.Contains(k.Unknown, host) {
		k.Unknown = append(k.Unknown, host)
	}
}

// dialedInVain records the address by which a process dialed a port of its own host. A listener
// sets the entry to "" for good: such a dial only came too early or too late.
func (k *Kernel) dialedInVain(port portOf, address string) {
	if _, known := k.unheard[port]; !known {
		k.unheard[port] = address
	}
}

// Missing returns the unknown hosts that processes asked for, and the loopback addresses that they
// dialed and never listened on. k may be nil.
func (k *Kernel) Missing() (hosts, loopback []string) {
	if k == nil {
		return nil, nil
	}
	for _, address := range k.unheard {
		if address != "" {
			loopback = append(loopback, address)
		}
	}
	return k.Unknown, loopback
}

func (k *Kernel) noSuchHost(name string) error {
	known := slices.Clone(k.hosts)
	for _, e := range k.endpoints {
		known = append(known, net.JoinHostPort(e.name, fmt.Sprint(e.address.Port)))
	}
	for _, host := range k.ServedHosts() {
		known = append(known, host+" (for net/http)")
	}
	k.addUnknown(name)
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
			k.addUnknown(fmt.Sprintf("%s (%s)", address, hint))
			return fmt.Errorf("%w (simulated: %s)", errRefused, hint)
		}
	}
	return nil
}
