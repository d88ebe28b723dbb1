package net

import "runtime"

var simVet func(address string) error

// SimVetDials sets the function that may refuse a dial in a simulation, but outside its processes.
// It is a method so that the harness, which also compiles without the overlay, can look for it.
func (*Dialer) SimVetDials(vet func(address string) error) { simVet = vet }

func simVetRealDial(address string) error {
	if simVet != nil && runtime.SimOn() && runtime.SimCurrent() == nil {
		return simVet(address)
	}
	return nil
}
