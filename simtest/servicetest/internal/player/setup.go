package player

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/world/backend"
	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/traffic"
)

// setup runs Application.Setup until it succeeds, since the programs may still be starting.
type setup struct {
	player *Player
	// jar has the cookies for the requests.
	jar    http.CookieJar
	isOver bool
	// err is that of the last try.
	err, firstErr error
	// servers has the hosts that keep what they accept. shown counts the effects of the first setup
	// that they have been given.
	servers []*backend.Host
	shown   int
}

// secureJar also sends the cookies that are marked Secure. In production, a proxy ends TLS in front
// of the programs.
type secureJar struct{ http.CookieJar }

func (j secureJar) Cookies(u *url.URL) []*http.Cookie {
	secure := *u
	secure.Scheme = "https"
	return j.CookieJar.Cookies(&secure)
}

func (s *setup) init(p *Player) {
	s.player = p
	jar, _ := cookiejar.New(nil) // it has no error without options
	s.jar = secureJar{jar}
	if saved := p.options.Saves; saved != nil {
		saved.began = p.Run.Start()
		saved.outside = p.outside
	}
	if saved := p.options.Resumes; saved != nil {
		p.outside.calls = slices.Clone(saved.outside.calls)
	}
}

func (s *setup) run(ctx context.Context) {
	hasStarted := func() bool { return s.player.seen.Started.IsSet() }
	for s.player.waitUntil(ctx, hasStarted) == nil {
		if s.try(ctx) {
			return
		}
	}
}

// try reports whether the setup is over, for better or worse.
func (s *setup) try(ctx context.Context) (over bool) {
	p := s.player
	var err error
	if p.app.Setup != nil {
		err = p.app.Setup(ctx, &http.Client{Jar: s.jar, Timeout: traffic.Timeout(p.Recovery), Transport: s.transport()})
	}
	p.Run.Inspect(func(now crashtable.Moment) {
		over = err == nil || p.Run.IsQuiet(p.seen.Started.Time, now.Time)
		s.isOver = over
		s.err = err
		s.firstErr = cmp.Or(s.firstErr, err)
		if p.app.Setup != nil {
			p.Active = now.Time
		}
	})
	return over
}

// transport returns that of one try.
func (s *setup) transport() http.RoundTripper {
	network := &http.Transport{DisableKeepAlives: true}
	if len(s.player.app.Replicas) > 0 {
		network.DialContext = s.dialLive
	}
	switch options := s.player.options; {
	case options.Saves != nil:
		options.Saves.answers = nil
		return &recording{network: network, hosts: s, answers: &options.Saves.answers}
	case options.Resumes != nil:
		return &recording{hosts: s, answers: new(slices.Clone(options.Resumes.answers))}
	}
	return network
}

func (s *setup) countEffects() (count int) {
	s.player.Run.Inspect(func(crashtable.Moment) { count = len(s.player.outside.kept) })
	return count
}

func (s *setup) showEffects(count int) {
	s.player.Run.Inspect(func(crashtable.Moment) { s.replayEffects(count) })
}

func (s *setup) replayEffects(count int) {
	kept := s.player.options.Resumes.outside.kept
	for ; s.shown < min(count, len(kept)); s.shown++ {
		for _, server := range s.servers {
			if effect := kept[s.shown]; server.Name == effect.host && server.Replay != nil {
				server.Replay(effect.value)
			}
		}
	}
}

// dialLive reaches another replica if the first one is gone for good, as a load balancer does.
func (s *setup) dialLive(ctx context.Context, network, address string) (net.Conn, error) {
	p := s.player
	host, port, _ := net.SplitHostPort(address) // net/http always adds the port
	if p.app.Replicas[host] > 1 {
		p.Run.Inspect(func(crashtable.Moment) { host = cmp.Or(append(p.Live(p.app.ReplicasOf(host)), host)...) })
	}
	return new(net.Dialer).DialContext(ctx, network, net.JoinHostPort(host, port))
}

// failure has the first error too. A later try often fails only because the first was half done.
func (s *setup) failure() *observed.Failure {
	err := s.err
	if s.firstErr.Error() != err.Error() {
		err = fmt.Errorf("%w\nits first try: %w", err, s.firstErr)
	}
	return &observed.Failure{Kind: outcome.SetupFails, Text: firstLineOf(s.err), Output: s.player.lastOutput(), Err: err, Clues: s.player.clues()}
}
