//go:build fencepost_integration

package servicetest_test

// What the client of a flow does with unusual answers.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
)

// answering is an API that stores nothing.
func answering(handle http.HandlerFunc, flow func(*http.Client) error) opener {
	return func(*simtest.World) servicetest.Service {
		s := api(func(_ *simtest.Process, w http.ResponseWriter, r *http.Request) error {
			handle(w, r)
			return nil
		})
		s.Flow = func(_ context.Context, client *http.Client) error { return flow(client) }
		return s
	}
}

func readAll(client *http.Client) error {
	response, err := client.Get("http://api/")
	if err != nil {
		return err
	}
	defer response.Body.Close()
	_, err = io.ReadAll(response.Body)
	return err
}

func TestAnswerThatDoesNotEndIsAnErrorOfTheFlow(t *testing.T) {
	endless := func(status int) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Connection", "Upgrade")
			w.Header().Set("Upgrade", "websocket")
			w.WriteHeader(status)
			http.NewResponseController(w).Flush()
			time.Sleep(10 * time.Second)
		}
	}
	for want, handle := range map[string]http.HandlerFunc{
		"unexpected EOF":          func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Content-Length", "9") },
		"which a stream must do":  endless(http.StatusOK),
		"upgrades the connection": endless(http.StatusSwitchingProtocols),
	} {
		_, err := servicetest.Explore(only(), answering(handle, readAll))
		mustContain(t, fmt.Sprint(err), "Flow fails without any fault", want)
	}
}

func TestSecureCookieIsSent(t *testing.T) {
	var hasReturned atomic.Bool
	wantOutcomes(t, only(), answering(func(w http.ResponseWriter, r *http.Request) {
		hasReturned.CompareAndSwap(false, len(r.CookiesNamed("session")) == 1)
		http.SetCookie(w, &http.Cookie{Name: "session", Value: "7", Secure: true})
	}, func(client *http.Client) error { return errors.Join(readAll(client), readAll(client)) }))
	if !hasReturned.Load() {
		t.Error("no request has had the cookie")
	}
}

func TestRequestThatMakesNoStepIsNamed(t *testing.T) {
	const note = "the flow reaches api without its client"
	summary := func(flow func(*http.Client) error) string {
		return wantOutcomes(t, only(), answering(func(http.ResponseWriter, *http.Request) {}, flow)).CrashTable.Summary(0)
	}
	mustContain(t, summary(func(client *http.Client) error { return errors.Join(readAll(client), readAll(&http.Client{})) }), note)
	if text := summary(readAll); strings.Contains(text, note) {
		t.Error(text)
	}
}

func TestHostDeclinesOnceHoweverManyStepsHaveNotCalledIt(t *testing.T) {
	open := sendingOnce(flowing{flow: posting("/a", "/b", "/pay"), serve: func(_ context.Context, _ *redis.Client, path string) (string, error) {
		if path != "/pay" || mail("7") == nil {
			return "", nil
		}
		return "", mail("7")
	}})
	wantOutcomes(t, only(), open)
}

// An offer expires sooner than the client would give up on the copy, which gets the status 500.
func TestCopyThatIsRefusedForGoodLetsNoDeadlinePass(t *testing.T) {
	twin := func(countsFirst bool) opener {
		return flowing{flow: script("POST /offer", "POST /accept open"), serve: func(ctx context.Context, db *redis.Client, path string) (string, error) {
			if path == "/accept" {
				return db.Get(ctx, "offer").Val(), nil
			}
			if countsFirst {
				db.Incr(ctx, "offers")
			}
			if !db.SetNX(ctx, "order", 1, 0).Val() {
				if db.Exists(ctx, "offer").Val() == 0 { // so the last status is not the first
					return "", errRefused
				}
				return "", errors.New("duplicate key")
			}
			return "", db.Set(ctx, "offer", "open", 12*time.Second).Err()
		}}.open
	}
	wantFindings(t, only(), twin(false))
	wantFindings(t, only(), twin(true), "a repeat of POST /offer affects redis:offers")
}
