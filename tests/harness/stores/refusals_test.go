//go:build fencepost_integration

package stores

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
	"github.com/fencepost-sim/fencepost/simtest/simpostgres"
)

const twoPhases = "begin; prepare transaction 'one'"

func beginsWithRefusal(t *testing.T, err error, refusal, failure string) {
	t.Helper()
	first, _, _ := strings.Cut(fmt.Sprint(err), "\n")
	if !strings.HasPrefix(first, "simtest: invalid: not simulated: ") || strings.Contains(err.Error(), "a bug") {
		t.Errorf("the program is blamed: %v", err)
	}
	contains(t, first, refusal)
	contains(t, fmt.Sprint(err), failure)
}

func TestARefusalIsNamedBeforeTheFailureOfAnApplication(t *testing.T) {
	server := twins.Postgres(t, simpostgres.Options{Database: "postgres"})
	explore := func(sslmode, sql string, paths ...string) error {
		_, err := servicetest.Explore(simtest.Options{Quick: true}, func(w *simtest.World) servicetest.Service {
			url := strings.Replace(server.In(w).URL(), "disable", sslmode, 1)
			return serving(func(ctx context.Context, _ string) error { return execIn(ctx, url, "postgres", sql) }, paths...)
		})
		return err
	}
	beginsWithRefusal(t, explore("require", "select", "/a"), "request for TLS", "Service.Flow fails")
	beginsWithRefusal(t, explore("disable", twoPhases, "/setup", "/a"), "two-phase commit", "Service.Setup fails")
	beginsWithRefusal(t, explore("disable", "create extension unheard_of", "/a"), "install it", "Service.Flow fails")
	beginsWithRefusal(t, explore("disable", "create database copy template postgres", "/a"), "the test keeps a connection", "Service.Flow fails")

	err := explore("prefer", "select 1/0", "/a")
	contains(t, fmt.Sprint(err), "a bug that needs no fault")
	if strings.Contains(fmt.Sprint(err), "not simulated") {
		t.Errorf("a client that does without TLS excuses a bug: %v", err)
	}
}

func TestARefusalIsNamedOnlyIfTheRunFails(t *testing.T) {
	server := twins.Postgres(t, simpostgres.Options{})
	explore := func(survives bool) (*simtest.Report, error) {
		return simtest.Explore(simtest.Options{Plan: "\n"}, func(w *simtest.World) {
			url := server.In(w).URL()
			var err error
			w.Go("a", func(ctx context.Context, _ *simtest.Process) error {
				err = execIn(ctx, url, "postgres", twoPhases)
				return nil
			})
			w.Finally("the work is done", func() error {
				if err != nil && !survives {
					return errors.New("it is not prepared")
				}
				return nil
			})
		})
	}
	_, err := explore(false)
	beginsWithRefusal(t, err, "two-phase commit", "it is not prepared")
	if report, err := explore(true); err != nil || report.Status != simtest.Passed {
		t.Errorf("a program that survives gets %+v, %v", report, err)
	}
}

func TestARefusalIsNamedIfNoRequestIsAccepted(t *testing.T) {
	server := twins.Postgres(t, simpostgres.Options{})
	_, err := servicetest.Explore(simtest.Options{Quick: true}, func(w *simtest.World) servicetest.Service {
		url := server.In(w).URL()
		service := serving(func(ctx context.Context, _ string) error { return execIn(ctx, url, "postgres", twoPhases) }, "/a")
		service.Flow = nil
		service.Requests = []servicetest.Request{servicetest.Post("http://api/a", "")}
		return service
	})
	beginsWithRefusal(t, err, "two-phase commit", "no request is accepted")
}

func TestARefusalOfOneOfTwoConnectionsIsNamed(t *testing.T) {
	server := twins.Postgres(t, simpostgres.Options{})
	explore := func(sslmode, database string) error {
		_, err := servicetest.Explore(simtest.Options{Quick: true}, func(w *simtest.World) servicetest.Service {
			url := server.In(w).URL()
			other := strings.Replace(url, "disable", sslmode, 1)
			return serving(func(ctx context.Context, _ string) error {
				return errors.Join(execIn(ctx, url, "postgres", "select"), execIn(ctx, other, database, "select from notes"))
			}, "/a")
		})
		return err
	}
	beginsWithRefusal(t, explore("require", "postgres"), "request for TLS", "Service.Flow fails")
	beginsWithRefusal(t, explore("disable", "tenant_1"), "Options.Database", "Service.Flow fails")
}
