package net

import (
	"context"
	"errors"
	"runtime"
)

type simNetwork interface {
	Dial(ctx context.Context, network, address string) (Conn, error)
	Listen(network, address string) (Listener, error)
	Lookup(host string) (IP, error)
}

func simSystem() (system simNetwork) {
	if p := runtime.SimCurrent(); p != nil {
		system, _ = p.System.(simNetwork)
	}
	return system
}

var errSimSocket = errors.New("a simulated process has no real sockets: use net.Dial and net.Listen")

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
