package rig

import (
	"net"
	"testing"
	"time"
)

func TestAPartitionLeavesAnIdleMonitorItsConnection(t *testing.T) {
	p := &Process{Program: &Program{}}
	for _, isMonitor := range []bool{true, false} {
		client, _ := net.Pipe()
		k := &proxyConn{Process: p, client: client}
		k.isMonitor.Store(isMonitor)
		p.conns = append(p.conns, k)
	}
	for _, sparesMonitors := range []bool{true, false} {
		p.closeConnections(sparesMonitors)
		for _, k := range p.conns {
			isOpen := k.client.SetDeadline(time.Time{}) == nil
			if want := sparesMonitors && k.isMonitor.Load(); isOpen != want {
				t.Errorf("sparing monitors: %t; monitor: %t; open: %t", sparesMonitors, k.isMonitor.Load(), isOpen)
			}
		}
	}
}
