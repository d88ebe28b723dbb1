package net

import (
	"context"
	"runtime"
	"syscall"
)

type simNetwork interface {
	Dial(ctx context.Context, network, address string) (Conn, error)
	Listen(network, address string) (Listener, error)
	// BindUDP opens a socket, which is connected unless remote is empty.
	BindUDP(network, local, remote string) (Conn, error)
	// Control calls the function of a Dialer or ListenConfig with the resolved address. inherit
	// gives a socket the options that the function has set.
	Control(network, address string, control func(string, string, syscall.RawConn) error) (inherit func(socket any), err error)
	Lookup(host string) (IP, error)
	// Interfaces lists the process's network interfaces, with one address for each.
	Interfaces() ([]Interface, []Addr)
	// RefuseSocket returns the error for a kind of socket that is not simulated.
	RefuseSocket(network string) error
}

func simSystem() (system simNetwork) {
	if p := runtime.SimCurrent(); p != nil {
		system, _ = p.System.(simNetwork)
	}
	return system
}

func simNoRecord(name string) error {
	return &DNSError{Err: "no such record in the simulated network", Name: name, IsNotFound: true}
}

func simLookupHost(system simNetwork, host string) ([]string, error) {
	ip, err := system.Lookup(host)
	if err != nil {
		return nil, err
	}
	return []string{ip.String()}, nil
}

func simLookupIP(system simNetwork, host string) ([]IPAddr, error) {
	ip, err := system.Lookup(host)
	if err != nil {
		return nil, err
	}
	return []IPAddr{{IP: ip}}, nil
}

func simRefuseRealConnection() { runtime.SimMisuse("a connection to the real network") }

func simInterfaceTable(index int) ([]Interface, error) {
	s := simSystem()
	if s == nil {
		return interfaceTable(index)
	}
	all, _ := s.Interfaces()
	return all, nil // a caller that gives an index searches the result
}

func simInterfaceAddrTable(one *Interface) ([]Addr, error) {
	s := simSystem()
	if s == nil {
		return interfaceAddrTable(one)
	}
	all, addresses := s.Interfaces()
	if one == nil {
		return addresses, nil
	}
	for i := range all {
		if all[i].Index == one.Index {
			return addresses[i : i+1], nil
		}
	}
	return nil, errNoSuchInterface
}
