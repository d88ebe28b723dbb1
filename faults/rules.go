package faults

import (
	"fmt"
	"slices"
	"strings"
)

// Rules is the part of a plan that says how package simtest runs it:
//
//	rules wait-for-jobs checkup store-timers skip-idle join-approvals blame-repeats decline-once
//	rules none
//
// A release that changes how runs go adds a rule. A plan that states its rules runs under those
// alone, so a kept plan goes on finding its bug. A plan without the line gets [CurrentRules].
type Rules struct {
	// WaitForJobs makes a run go on while a listed job is missing.
	WaitForJobs bool `json:",omitempty"`
	// Checkup ends every run of a crash table with a checkup, and lets clients back off after a
	// long fault.
	Checkup bool `json:",omitempty"`
	// StoreTimers runs TCP's timers on connections to stores.
	StoreTimers bool `json:",omitempty"`
	// SkipIdle lets the runs of an application skip idle polls, and restarts a program that fails
	// at every start with a growing delay.
	SkipIdle bool `json:",omitempty"`
	// JoinApprovals lets approvals without a cause cover a run that has several of their outcomes
	// at once, as approvals with a cause always do.
	JoinApprovals bool `json:",omitempty"`
	// BlameRepeats gives an outcome the cause "no fault" if the fault has only made the client send
	// a step again, and that step has the same outcome whenever it is sent twice.
	BlameRepeats bool `json:",omitempty"`
	// DeclineOnce lets an outside host decline one call in each step of a flow. Without it the host
	// also declines one for each earlier step that has not called it.
	DeclineOnce bool `json:",omitempty"`
	// EmbeddedCalls makes a call of each statement of SQLite, in the runs of an application.
	EmbeddedCalls bool `json:",omitempty"`
	// CacheHashes computes each password hash and RSA key once for all runs, and generates salts
	// and keys from random numbers that faults do not shift.
	CacheHashes bool `json:",omitempty"`
	// BackOff lets the client of an application wait longer and longer between its retries, while a
	// fault lasts and once the time to recover from it is over.
	BackOff bool `json:",omitempty"`
}

// rule is the name of a field of Rules in a plan.
type rule struct {
	name string
	on   *bool
}

func (r *Rules) all() []rule {
	return []rule{
		{"wait-for-jobs", &r.WaitForJobs},
		{"checkup", &r.Checkup},
		{"store-timers", &r.StoreTimers},
		{"skip-idle", &r.SkipIdle},
		{"join-approvals", &r.JoinApprovals},
		{"blame-repeats", &r.BlameRepeats},
		{"decline-once", &r.DeclineOnce},
		{"embedded-calls", &r.EmbeddedCalls},
		{"cache-hashes", &r.CacheHashes},
		{"back-off", &r.BackOff},
	}
}

// noRules stands for the empty list, so that a line which was cut short is an error.
const noRules = "none"

// CurrentRules returns all rules of this release.
func CurrentRules() Rules {
	var rules Rules
	for _, rule := range rules.all() {
		*rule.on = true
	}
	return rules
}

// OrCurrent returns the rules, or [CurrentRules] if r is nil.
func (r *Rules) OrCurrent() Rules {
	if r == nil {
		return CurrentRules()
	}
	return *r
}

// String formats the rules as a line of a plan. r may be nil.
func (r *Rules) String() string {
	if r == nil {
		return ""
	}
	names := r.names()
	if len(names) == 0 {
		names = []string{noRules}
	}
	return "rules " + strings.Join(names, " ") + "\n"
}

func (r *Rules) names() []string {
	var names []string
	for _, rule := range r.all() {
		if *rule.on {
			names = append(names, rule.name)
		}
	}
	return names
}

func (p *Plan) parseRules(names []string) error {
	if p.Rules != nil {
		return fmt.Errorf("%w: a plan has one line of rules, and this one has it already", ErrInvalid)
	}
	if len(names) == 0 || (len(names) > 1 && slices.Contains(names, noRules)) {
		return fmt.Errorf("%w: rules must be followed by their names, or by %s alone", ErrInvalid, noRules)
	}
	p.Rules = &Rules{}
	if names[0] == noRules {
		return nil
	}
	known := p.Rules.all()
	for _, name := range names {
		i := slices.IndexFunc(known, func(r rule) bool { return r.name == name })
		if i < 0 {
			current := CurrentRules()
			return fmt.Errorf("%w: rule %.80q is unknown, and may need a later release; the rules are %s",
				ErrInvalid, name, strings.Join(current.names(), ", "))
		}
		*known[i].on = true
	}
	return nil
}
