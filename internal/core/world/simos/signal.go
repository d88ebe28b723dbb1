package simos

// Signals: SIGTERM from the simulation, and any that a process sends to itself.

import (
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
)

// signalSet has a bit for each of the 64 signals.
type signalSet uint64

// setOf follows package signal, where an empty list means all.
func setOf(list ...os.Signal) (set signalSet) {
	if len(list) == 0 {
		return ^set
	}
	for _, one := range list {
		if number, is := one.(syscall.Signal); is && number > 0 {
			set |= 1 << (number - 1)
		}
	}
	return set
}

// subscription stays after signal.Stop, so whoever waits for its channel does not count as leaked.
type subscription struct {
	channel chan<- os.Signal
	wanted  signalSet
}

// signals is what a process has asked of package signal.
type signals struct {
	subscriptions []subscription
	ignored       signalSet
}

// Notify is signal.Notify.
func (p *Process) Notify(c chan<- os.Signal, list []os.Signal) {
	set := setOf(list...)
	if p.ignored &^= set; set&setOf(syscall.SIGTERM) == 0 {
		p.MayIdle()
	}
	if i := slices.IndexFunc(p.subscriptions, func(s subscription) bool { return s.channel == c }); i >= 0 {
		p.subscriptions[i].wanted |= set
	} else {
		p.subscriptions = append(p.subscriptions, subscription{c, set})
	}
}

// Stop is signal.Stop.
func (s *signals) Stop(c chan<- os.Signal) {
	for i := range s.subscriptions {
		if s.subscriptions[i].channel == c {
			s.subscriptions[i].wanted = 0
		}
	}
}

// Reset is signal.Reset.
func (s *signals) Reset(list []os.Signal) {
	for i := range s.subscriptions {
		s.subscriptions[i].wanted &^= setOf(list...)
	}
}

// Ignore is signal.Ignore.
func (s *signals) Ignore(list []os.Signal) {
	s.Reset(list)
	s.ignored |= setOf(list...)
}

// Ignored is signal.Ignored.
func (s *signals) Ignored(signal os.Signal) bool { return s.ignored&setOf(signal) != 0 }

func (s *signals) handles(signal os.Signal) bool {
	return slices.ContainsFunc(s.subscriptions, func(s subscription) bool { return s.wanted&setOf(signal) != 0 })
}

// deliver drops the signal for a channel that is full, as package signal does.
func (s *signals) deliver(signal os.Signal) {
	for _, s := range s.subscriptions {
		if s.wanted&setOf(signal) != 0 {
			select {
			case s.channel <- signal:
			default:
			}
		}
	}
}

// Terminate delivers SIGTERM. p may be nil.
func (p *Process) Terminate() {
	if p == nil {
		return
	}
	p.noteSpinning()
	p.checkLiveLeaks()
	if p.program && !p.handles(syscall.SIGTERM) && !p.Ignored(syscall.SIGTERM) && !p.state.Halted {
		p.CheckDeadlock()
		p.state.Halted = true
		p.unhandled = true
		p.Exit(nil, func() {})
		return
	}
	if p.terminated == 0 {
		p.terminated, p.population = time.Now().UnixNano(), len(hooks.Runtime.Blocked(&p.state, false))
	}
	p.deliver(syscall.SIGTERM)
}

// DiedOfSIGTERM reports whether that signal has ended a program without a handler. p may be nil.
func (p *Process) DiedOfSIGTERM() bool { return p != nil && p.unhandled }
