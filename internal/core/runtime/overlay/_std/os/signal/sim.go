package signal

import (
	"os"
	"runtime"
)

type simSignals interface {
	Notify(c chan<- os.Signal, signals []os.Signal)
	Stop(c chan<- os.Signal)
	Reset(signals []os.Signal)
	Ignore(signals []os.Signal)
	Ignored(signal os.Signal) bool
}

func simSystem() (system simSignals) {
	if p := runtime.SimCurrent(); p != nil {
		system, _ = p.System.(simSignals)
	}
	return system
}
