package player

// A service's calls to outside services. Each is an injection point, like a command, and what it
// has done is a part of the data. A connection that would go past the provider ends the run.

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/backend/child"
	"github.com/fencepost-sim/fencepost/internal/chaos/netguard"
	"github.com/fencepost-sim/fencepost/internal/chaos/provider"
)

// startProgram starts a process of the service, with an endpoint and a guard of its own.
func (l *incarnation) startProgram() (err error) {
	r := l.run
	l.endpoint, err = r.provider.Open(r.context, provider.Caller{
		Serve:  l.serveCall,
		Exempt: strings.TrimPrefix(r.reports, "http://"),
		Unreadable: func(err error) {
			r.fail(fmt.Errorf("%w: a call of %s cannot be recorded: %w; give its client a URL with --url-env NAME, or except the host with --allow HOST",
				ErrInconclusive, l.name, err))
		},
	})
	if err != nil {
		return err
	}
	l.command.Env = append(l.command.Env, l.endpoint.Environment...)
	err = netguard.Start(l.mayConnect, func() (err error) {
		l.killGroup, err = child.StartGroup(l.command)
		return err
	})
	if err != nil {
		l.endpoint.Close()
	}
	return err
}

// mayConnect allows what the run sees, and what the user has excepted. A publisher, and a worker in
// a random run, may also reach this machine: nothing that they do there would be compared. They
// may not reach a MongoDB there, which has the user's data.
func (l *incarnation) mayConnect(to netip.AddrPort) bool {
	r := l.run
	isOwn := to.String() == l.proxy.Addr().String() || "http://"+to.String() == r.reports || l.endpoint.Listens(to)
	isCompared := l.name != publisher && r.trial.Load() != nil
	if isOwn || r.options.Service.Routes.AllowsDirect(r.context, to) {
		return true
	}
	if isMongoPort(to.Port(), append(r.options.Service.Settings(), r.options.URI)) {
		r.fail(fmt.Errorf("%w: %s connects to the MongoDB at %s, which may hold your data, so that was refused; "+
			"it must read its connection string from %s, or from the variable that you name with --uri-env NAME",
			ErrInconclusive, l.name, to, cmp.Or(r.options.Service.URIVariable, URIVariable)))
		return false
	}
	if to.Addr().IsLoopback() && !isCompared {
		return true
	}
	r.fail(fmt.Errorf("%w: %s connects to %s directly, so that was refused: what it does there cannot be checked; "+
		"give its client a URL with --url-env NAME, or except it with --allow %[3]s", ErrInconclusive, l.name, to))
	return false
}

// mongoHosts matches a connection string, with its hosts in the first group.
var mongoHosts = regexp.MustCompile(`mongodb://(?:[^\s/]*@)?([^\s/?"']+)`)

// isMongoPort reports whether a port is one of MongoDB's defaults, or that of a connection string
// in one of the texts. A connection shows no host name, so only the port is compared.
func isMongoPort(port uint16, texts []string) bool {
	for _, match := range mongoHosts.FindAllStringSubmatch(strings.Join(texts, " "), -1) {
		if strings.Contains(match[1]+",", fmt.Sprintf(":%d,", port)) {
			return true
		}
	}
	return port >= 27017 && port <= 27019
}

// serveCall injects the faults that are due at a call, and reports whether it gets its answer.
func (l *incarnation) serveCall(ctx context.Context, call *provider.Call) bool {
	r := l.run
	if l.isDead() {
		return false
	}
	step := &Step{Kind: Call, Name: call.Name}
	if !l.isCallCompared(call) {
		step.Result = fmt.Sprintf("%d, not compared", call.Answer().Status)
		l.trace(*step)
		return true
	}
	r.busy.RLock()
	defer r.busy.RUnlock()
	r.activeFaults.Add(1) // a round must not end during a call
	defer r.activeFaults.Add(-1)
	defer r.record.noteActivity()
	step.Writes = true
	result := l.inExperiment(ctx, step, func() effect {
		return l.withFaults(call.Name, 0, func() (effective bool) {
			performed := call.Perform()
			step.IsRejected = performed.Status >= http.StatusBadRequest
			step.Changes = !step.IsRejected && !performed.IsRepeat
			step.Result = fmt.Sprint(performed.Status)
			if performed.IsRepeat {
				step.Result += ", no effect: its idempotency key is known"
			} else if step.Changes {
				step.Result += ", ● SIDE EFFECT"
			}
			l.trace(*step)
			r.record.noteVisit(l, visit{point: call.Name, command: true, effective: true, writes: true, own: true})
			return true
		}, func() {})
	})
	r.record.noteOwnCommand(call.Name, result != answered)
	if result == refused {
		call.Decline()
	}
	return result == answered || result == refused
}

// isCallCompared reports whether a call is a side effect of a job. It remembers the call's name.
func (l *incarnation) isCallCompared(call *provider.Call) bool {
	r := l.run
	profile := r.record.profile
	switch {
	case l.name == publisher || r.options.Service.Ignored.Has(call.Name):
		return false
	case call.IsRead:
		profile.noteCall(&profile.reads, call.Name)
		return false
	case r.trial.Load() != nil && r.stage.Load() == nil:
		profile.noteCall(&profile.idleCalls, call.Name)
	}
	if slices.Contains(profile.callsWithoutJob(), call.Name) {
		return false
	}
	r.record.mu.Lock()
	defer r.record.mu.Unlock()
	r.record.written[call.Name] = false
	return r.trial.Load() != nil
}
