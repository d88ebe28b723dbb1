package study

// What a verdict rests on, and what it leaves out. All trials must have ended.

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// Assumptions lists what a pass takes for granted of the providers.
func (s *Study) Assumptions() (sentences []string) {
	if hosts := s.trusted.Sorted(); len(hosts) > 0 {
		sentences = append(sentences, "It rests on these hosts honouring idempotency keys: "+strings.Join(hosts, ", ")+
			". If one forgets sooner, give --idempotency-window")
	}
	if calls := s.reverted.Sorted(); len(calls) > 0 {
		sentences = append(sentences, "It rests on no harm coming from these calls, by which a retry sets a resource back for a while: "+
			strings.Join(calls, ", "))
	}
	if hosts := s.profile.Refreshes(); len(hosts) > 0 {
		sentences = append(sentences, "It rests on these hosts not rotating refresh tokens, since a crash can lose the new one: "+strings.Join(hosts, ", "))
	}
	return sentences
}

// Scope says what was compared, and what was not.
func (s *Study) Scope() (sentences []string) {
	list := func(what string, names []string) {
		if len(names) > 0 {
			sentences = append(sentences, what+": "+strings.Join(names, ", "))
		}
	}
	service := s.options.Service
	list("compared with runs without faults", slices.DeleteFunc(slices.Clone(s.Collections), s.unchecked.Has))
	list("left out as the queue's record of attempts", s.bookkeeping.Sorted())
	list("left out as the queue's", s.Queue().LeftOut())
	list("answered, but not compared, since they only read", s.profile.Reads())
	list("not recorded, because of --allow", service.Routes.Allowed())
	if service.Ignored != nil {
		list("left out, because of --ignore", service.Ignored.Names())
	}
	if s.hasLease() {
		control, _ := s.control() // other runs can take longer, as by a poll
		sentences = append(sentences, fmt.Sprintf("in the run that measured the lease, the queue handed a dead worker's job on after %v",
			control.Takeover.Round(time.Millisecond)))
	}
	return sentences
}

func (s *Study) hasLease() bool {
	if s.control == nil {
		return false
	}
	control, err := s.control()
	return err == nil && control.Takeover > 0
}

// Description returns that of a foreign queue, as a key of a gate's file. It is empty for the
// protocol.
func (s *Study) Description() string {
	if q := s.Queue(); !q.IsProtocol() {
		return q.YAML(s.bookkeeping.Sorted(), s.hasLease())
	}
	return ""
}

// Uncompared says what could not be compared, or returns "".
func (s *Study) Uncompared() string {
	var reasons []string
	if names := s.unchecked.Sorted(); len(names) > 0 {
		reasons = append(reasons, "this cannot be compared, since it is too large, also happens without a job, "+
			"or differs between runs without faults, as it does for a recurring job: "+strings.Join(names, ", ")+
			"; make it the same in each run, turn such a job off, or leave it out with --ignore NAME")
		s.recurring.Add(s.Queue().Recurring()...)
	}
	if names := s.recurring.Sorted(); len(names) > 0 {
		reasons = append(reasons, "this changes as time passes, without any fault, as it does for a recurring job: "+
			strings.Join(names, ", ")+"; turn that job off, or leave its data out with --ignore NAME")
	}
	return strings.Join(reasons, "; ")
}
