package simos

// Checks run outside any process, so what they dial is real. A store with an address such as
// localhost:5432 must not lead them to the developer's own server.

import (
	"fmt"
	"net"
	"strings"
	"sync"
)

// reserved has the address of a store by its port. Hosts are not compared, since clients resolve
// them before they dial.
var reserved sync.Map

func init() {
	if dialer, patched := any(new(net.Dialer)).(interface{ SimVetDials(func(string) error) }); patched {
		dialer.SimVetDials(vetRealDial)
	}
}

// Reserve keeps checks from dialing the address of a simulated store for real.
func Reserve(address string) {
	if host, port, err := net.SplitHostPort(address); err == nil && !strings.HasSuffix(host, ".invalid") {
		reserved.Store(port, address)
	}
}

func vetRealDial(address string) error {
	_, port, _ := net.SplitHostPort(address)
	if store, is := reserved.Load(port); is {
		return fmt.Errorf("a check dials %s, which would reach a real server and not the simulated store at %s: "+
			"use the store's own Rows or Do", address, store)
	}
	return nil
}
