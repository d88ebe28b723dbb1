package player

import (
	"context"
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/traffic"
)

func TestWhichRefusalsTheClientRetries(t *testing.T) {
	flow := Application{Flow: func(context.Context, *http.Client) error { return nil }}
	for _, c := range []struct {
		name             string
		app              Application
		status           int
		insists, retries bool
	}{
		{name: "an independent request", status: 404, retries: true},
		{name: "a listed status", app: Application{Final: []int{404}}, status: 404},
		{name: "a client that sends once", app: Application{SendsOnce: true}, status: 503},
		{name: "an answer for the flow", app: flow, status: 404},
		{name: "a conflict", app: flow, status: 409, retries: true},
		{name: "a rate limit", app: flow, status: 429, retries: true},
		{name: "a server's error", app: flow, status: 500, retries: true},
		{name: "a webhook", app: flow, status: 404, insists: true, retries: true},
	} {
		p := &Player{app: c.app}
		p.Run = &crashtable.Run{Facts: history.Facts{History: &history.History{}, Rules: history.Rules{Recovery: time.Minute}}}
		sent := &traffic.Delivery{Op: &history.Op{}, Request: &traffic.Request{}, Insists: c.insists}
		if p.isFinalError(sent, traffic.Refusal(c.status, "")) == c.retries {
			t.Errorf("%s: want a retry: %t", c.name, c.retries)
		}
	}
}

func TestAStepIsNamedAfterItsRouteWithoutIDs(t *testing.T) {
	earlier := []*step{{Request: &traffic.Request{Key: &history.Key{Name: "POST /pay"}}}}
	for want, r := range map[string]Request{
		"PUT /orders/*": {Method: "PUT", URL: "http://api/orders/17?token=secret"},
		"GET /pay":      {URL: "http://api/pay"},
		"POST /pay(2)":  {Method: "POST", URL: "http://api/pay"},
		"refund":        {Name: "refund", Method: "POST", URL: "http://api/pay"},
	} {
		if got := r.nameAfter(earlier); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestTheStateDoesNotSayWhichReplicaWroteIt(t *testing.T) {
	app := Application{Programs: map[string]simtest.Program{"api": {}}, Replicas: map[string]int{"api": 2}}
	for text, want := range map[string]string{"locked by api-2": "locked by api", "api-3": "api-3", "\x00api-2": "\x00api-2"} {
		records := app.anonymous([]state.Record{{Values: []state.Value{{Text: text}}}})
		if got := records[0].Values[0].Text; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestASleepIsSkippedExceptAroundItsWork(t *testing.T) {
	at := func(minutes int) time.Time { return time.Time{}.Add(time.Duration(minutes) * time.Minute) }
	usual := &observed.Pause{RunBegins: at(0), Begins: at(10), Work: []time.Time{at(100)}, Ends: at(200)}
	for _, c := range []struct{ begun, now, skipped int }{
		{begun: 10, now: 20, skipped: 78},
		{begun: 10, now: 101},
		{begun: 10, now: 110, skipped: 88},
		{begun: 30, now: 110}, // the work may be as late as the sleep
		{begun: 10, now: 300},
	} {
		idle := idleAfter(usual, at(0), at(c.begun), at(c.now), time.Minute)
		if max(0, idle) != time.Duration(c.skipped)*time.Minute {
			t.Errorf("%+v: got %v", c, idle)
		}
	}
}

type echo struct{}

func (echo) RoundTrip(r *http.Request) (*http.Response, error) {
	body, err := io.ReadAll(r.Body)
	return responseOf(r, history.Reply{Status: http.StatusOK, Body: string(body)}), err
}

func TestASavedSetupGetsEachRecordedAnswerOnce(t *testing.T) {
	setup := &recording{network: echo{}, hosts: noHosts{}, answers: new([]recordedAnswer)}
	post := func(body string, want error) {
		t.Helper()
		response, err := (&http.Client{Transport: setup}).Post("http://api/users", "text/plain", strings.NewReader(body))
		if !errors.Is(err, want) {
			t.Fatalf("%s: got %v, want %v", body, err, want)
		}
		if err != nil {
			return
		}
		defer response.Body.Close()
		if got, err := io.ReadAll(response.Body); string(got) != body {
			t.Errorf("%s: got %q, %v", body, got, err)
		}
	}
	post("ada", nil)
	post("bob", nil)
	setup.network = nil
	post("bob", nil)
	post("bob", errNotRecorded)
	post("eve", errNotRecorded)
	post("ada", nil)
}

func TestComparingInterruptsAPhaseUntilTheRunIsOver(t *testing.T) {
	var ended []Phase
	p := &Player{options: Options{Lap: func(phase Phase) { ended = append(ended, phase) }}}
	p.enter(Working)
	p.comparing()()
	p.enter(Settling)
	done := p.comparing()
	p.enter(Phases)
	p.isDone = true
	done()
	if want := []Phase{Starting, Working, Comparing, Working, Settling, Comparing}; !slices.Equal(ended, want) {
		t.Errorf("got %v, want %v", ended, want)
	}
}
