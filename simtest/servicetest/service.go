package servicetest

// What a test says about its application.

import (
	"context"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/player"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/table"
)

// Service is an application, with what a client asks of it. It needs Recovery, Programs or
// Funcs, and Flow or Requests.
type Service struct {
	// Programs has each process by its name, which is also its host name.
	Programs map[string]simtest.Program
	// Funcs has the processes that are no whole program. Each returns when ctx ends.
	Funcs map[string]func(ctx context.Context, p *simtest.Process) error
	// Replicas says how many processes run under a name, from 1 to 5. The default is 1. Those of
	// "api" are api, api-2 and so on. The client tries them in turn, and programs reach the first.
	// The references run only the first.
	Replicas map[string]int
	// Sticky says that all requests of a flow go to one replica, as with sticky sessions. Otherwise
	// each step goes in some run to another replica than the rest of the flow, and with
	// DeployedFrom to the other version.
	Sticky bool
	// ReadOnlyFailover says that a failover of a store can leave its open connections on a read
	// replica, as with Aurora or ElastiCache. The table then injects the fault read-only-failover.
	// Stock PostgreSQL cannot have it, since a primary must restart to become a standby.
	ReadOnlyFailover bool

	// Migrate is a command that must exit with 0 before the programs start, and again in a deploy
	// before their new version does. It runs on the host of the first program, by name, that is to
	// start.
	Migrate simtest.Program
	// DeployedFrom names the git revision that is in production, such as "origin/main". The table
	// then has rows in which today's programs replace that revision's, and are rolled back. Write
	// it as a string literal, since the build has to find it. FENCEPOST_DEPLOYED_FROM overrides it.
	DeployedFrom string
	// OldPrograms has the programs of that revision that have been removed since, or that have
	// another package, other arguments or another environment. The key "Migrate" stands for that
	// field.
	OldPrograms map[string]simtest.Program

	// Setup runs before the requests, while no fault is active. It can log in, or create a prior
	// state through the API. The requests get the cookies of its client. After an error it runs
	// again, since the programs may still be starting.
	Setup func(ctx context.Context, client *http.Client) error
	// SetupOnce saves the time of migrations and of Setup. Only the first few runs, deploys and
	// "at start-up" repeat them. The other runs begin with the stores and disks that they have
	// left, as after a restart. There Setup gets its recorded answers and mails, so it still sets
	// its cookies and variables. Declare those inside the function that returns the Service.
	// simmongo.Insert and simpostgres's Exec do nothing there in such a run, since the stores have
	// their data.
	//
	// Such a run may have the records that any restart adds. If it differs from a fresh one in more
	// than that, as with sessions in a program's memory, every run repeats the first start after
	// all, and the result says why.
	//
	// The option costs time if a restart is slower than a first start, as with GORM's AutoMigrate,
	// which inspects each table that exists.
	SetupOnce bool
	// Flow is what a client does, as in an end-to-end test. Each request of its client to a program
	// may use earlier answers, and is a step unless it is a GET or a HEAD. Package grpcflow makes
	// steps of gRPC calls. Steps are repeated and raced, and a read is raced if it writes. The flow
	// may have 50 steps and 200 reads, or none at all. It may sleep for up to 31 days, and the runs
	// then skip the time in which no program writes.
	//
	// The client sends one step at a time, once the work of the last one is done. It tries again
	// after no answer, a status of 500 or more, 408, 409, 425 or 429, until Recovery has passed. It
	// ignores the deadline of a request. The flow gets the last answer. After eight tries the delay
	// between them doubles, except during a recovery. If the wait for a recovery lets something
	// expire, such as a login, it is shortened, and a finding may then be about work that is only
	// late.
	//
	// A call of Connect is named after its method, as in "Orders/Pay", and one such as GetOrder or
	// ListOrders is a read. An operation of GraphQL in JSON is named as in "mutation Pay", and a
	// query is a read. Its answer with errors and no data counts as the status 500, unless its
	// first error has a well-known code such as BAD_USER_INPUT. One with partial data is retried if
	// it has an error that no run without faults has.
	//
	// An error of the flow is an outcome, and so is a failed assertion on the test's t. Flow runs
	// once in every run, in the client's process, which gets no faults.
	Flow func(ctx context.Context, client *http.Client) error
	// Requests is a flow whose steps are independent, so each order of them is run. It lists one to
	// four, in their usual order. A status from 200 to 299 accepts a request, as does 303. After
	// any other the client tries again, until Recovery has passed.
	Requests []Request
	// Rivals has, by the name of a step such as "POST /redeem", a function that turns a copy of
	// that step into the request of another user. It is called before each try, and may change the
	// URL, the headers and the body. The two requests then race, and must end as they do in some
	// order, one after the other.
	//
	// Other steps get rivals that are derived from their own values, so set this only for another
	// login or a signed body. A nil function gives the step no rival. A route without a query
	// stands for all its steps, here, in Webhooks and in -simtest.step.
	Rivals map[string]func(r *http.Request)
	// Final lists the statuses after which it does not try again, such as 409 for "already done".
	Final []int
	// OrderIndependent says that every order of Requests must leave the same data as the listed
	// one, as webhooks must, which arrive late and out of order. Their answers may differ, and so
	// may the order of appended records.
	OrderIndependent bool
	// SendsOnce is for a sender that never tries again, and sends no copies.
	SendsOnce bool

	// Hosts names outside HTTP services, such as "bank.example". Each answers with the status 200
	// and an empty object, unless it has a handler in Replies. Calls that get a status below 400
	// are part of the outcome. Of a read, it has only whether it was made: GET, HEAD, OPTIONS, a
	// GraphQL query, or a request for a token by client credentials or a refresh token. Equal PUTs
	// or DELETEs count once.
	Hosts   []string
	Replies map[string]http.Handler
	// IdempotencyKeys has the header or the field, such as "Idempotency-Key", by which a host
	// recognizes a repeat. The host then replays its answer, and the call does not count. It keeps
	// a key for 24 hours. A call with that key and another body or path gets the status 422. That
	// is a finding, and what follows from it is not judged. If you approve it, the host accepts it.
	IdempotencyKeys map[string]string
	// Webhooks names the steps that the flow sends on behalf of a host, such as "POST /webhook". If
	// one has an ID from an answer in Replies, it races with the step that has got that answer,
	// from the moment at which the host has issued the ID.
	Webhooks []string

	// Recovery is the longest that work may stand still while no fault is active. It must cover a
	// lease, a poll and the longest delay of a retry. Faults last a quarter longer.
	Recovery time.Duration
	// CallTimeout is how long the programs wait for a call that never returns. With 0 no call
	// hangs.
	CallTimeout time.Duration
	// Deduplicates and NeverRepeats are as in [Claims], and need Effects.
	Deduplicates, NeverRepeats bool
	// WellBehaved adds three things to the invariant of that name, which a correct application may
	// have: a deadlock or a status of 500 that a mere race causes and a retry overcomes, and
	// hundreds of calls in a row without a pause, as of a bulk import. Without it they are only
	// listed.
	WellBehaved bool
	// Effects counts, by name, the effects that every accepted request must have. No approval
	// excuses one that is missing. Each function gets a request's name, and runs as a check does.
	Effects map[string]func(request string) int

	// Caches lists the keys of Redis that are only a cache, such as "valid:*". They are no part of
	// an outcome, and a run in which they vanish before each request must give the same answers.
	Caches []string

	// Ignore lists tables and fields that are no part of an outcome, such as "audit_log" or
	// "jobs.attempts". A * matches anything. Approved lists acceptable harms with their step and
	// causes, as in "POST mail.example/send is repeated in: POST /pay when: crash". Both add to the
	// file that [Check] reads.
	Ignore, Approved []string
	// Known lists the findings that are bugs, but are not fixed yet, as in
	// "POST /pay loses receipts when: crash or rarer". They do not fail the test.
	Known []string
}

// WithStepName returns a context whose requests get a name in a flow, in place of their route. Use
// it for steps that differ only in their body. The name must be the same in every run.
func WithStepName(ctx context.Context, name string) context.Context {
	return player.WithStepName(ctx, name)
}

// OutcomesAreApproved is the invariant that each run ends as one without faults does, or in a way
// that the user has approved.
const OutcomesAreApproved = "every outcome is approved"

func (s Service) claims() Claims {
	return Claims{Recovery: s.Recovery, CallTimeout: s.CallTimeout, Deduplicates: s.Deduplicates, NeverRepeats: s.NeverRepeats}
}

// application returns the part of the Service that is played.
func (s Service) application() player.Application {
	hosts := slices.AppendSeq(slices.Clone(s.Hosts), maps.Keys(s.Replies))
	slices.Sort(hosts)
	app := player.Application{
		Programs: s.Programs, Funcs: s.Funcs, Replicas: s.Replicas, Sticky: s.Sticky, Migrate: s.Migrate, OldPrograms: s.OldPrograms,
		Setup: s.Setup, Flow: s.Flow, Final: s.Final, SendsOnce: s.SendsOnce,
		Hosts: slices.Compact(hosts), Replies: s.Replies, IdempotencyKeys: s.IdempotencyKeys, Webhooks: s.Webhooks,
		Recovery: s.Recovery, Effects: s.Effects, Caches: s.Caches, Rivals: s.Rivals,
	}
	for _, r := range s.Requests {
		app.Requests = append(app.Requests, player.Request{
			Name: r.Name, Method: r.Method, URL: r.URL, Body: r.Body, Header: r.Header, Prepare: r.Prepare, Send: r.Send,
		})
	}
	return app
}

// test validates the Service, and returns it as package table takes it.
func (s Service) test() (table.Test, error) {
	app := s.application()
	if err := s.check(app); err != nil {
		return table.Test{}, err
	}
	subject := s.claims().subject(app.Workers(), nil)
	subject.Invariants[history.EndsAlike] = OutcomesAreApproved
	if !s.WellBehaved {
		subject.Allowed = []string{history.Deadlocks, history.Errs, history.Spins}
	}
	subject.ReadOnlyFailovers = s.ReadOnlyFailover
	return table.Test{
		App: app, Subject: subject, DeployedFrom: s.DeployedFrom, SetupOnce: s.SetupOnce, OrderIndependent: s.OrderIndependent,
		Ignore: s.Ignore, Approved: s.Approved, Known: s.Known,
	}, nil
}
