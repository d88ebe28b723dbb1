package rows

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/window"
	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed/observedtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/outline"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/player"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/scene"
)

var (
	order  = observedtest.Request{Route: "POST /order", Handling: observedtest.Updates("stock"), Background: observedtest.Updates("stock")}
	cancel = observedtest.Request{Route: "POST /cancel", Handling: observedtest.Updates("stock")}
	login  = observedtest.Request{Route: "POST /login", Handling: observedtest.Writes("sessions")}
	upload = observedtest.Request{Route: "POST /upload", Handling: observedtest.Writes(window.Files)}
)

func flowOf(requests ...observedtest.Request) Workload {
	app := player.Application{
		Programs: map[string]simtest.Program{observedtest.API: {}, observedtest.Worker: {}},
		Flow:     func(context.Context, *http.Client) error { return nil },
		Recovery: time.Minute,
	}
	return Workload{App: app, Outline: outline.Of(observedtest.Run(requests...), app.Recovery)}
}

// wantScenes takes the names in any order.
func wantScenes(t *testing.T, w Workload, names string) {
	t.Helper()
	var got []string
	for _, e := range w.Entries() {
		got = append(got, e.Listed.Name)
	}
	want := strings.Fields(names)
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		t.Errorf("got the scenes %q, want %q", got, want)
	}
}

func named(t *testing.T, all []Entry, name string) Entry {
	t.Helper()
	i := slices.IndexFunc(all, func(e Entry) bool { return e.Listed.Name == name })
	if i < 0 {
		t.Fatalf("no scene has the name %s", name)
	}
	return all[i]
}

// wantCourse compares the steps that a scene sends, counted from 1, and its other actions.
func wantCourse(t *testing.T, e Entry, want string) {
	t.Helper()
	kinds := map[scene.Kind]string{scene.Evict: "evict", scene.End: "end", scene.GoOn: "go on"}
	timings := map[scene.Timing]string{
		scene.WithLast: " at once", scene.AtAnswer: " at the answer", scene.AtFault: " at the fault",
		scene.AfterFault: " after the fault", scene.AtEnd: " at the end",
	}
	var course []string
	for _, a := range e.Actions {
		text := kinds[a.Kind]
		switch a.Kind {
		case scene.Send:
			text = fmt.Sprint(a.Step + 1)
		case scene.Deploy:
			text = fmt.Sprint(a.Stage.Starts, " to ", a.Stage.To)
		}
		course = append(course, text+timings[a.When])
	}
	if got := strings.Join(course, ", "); got != want {
		t.Errorf("%s: got %q, want %q", e.Listed.Name, got, want)
	}
}

func TestAFlowRepeatsEachStepInAScene(t *testing.T) {
	w := flowOf(login, order)
	wantScenes(t, w, "in-order hangs-up jobs-overlap step-1-again step-1-again-at-the-end step-2-again")
	wantCourse(t, named(t, w.Entries(), "step-1-again"), "1, 1, 2")
	wantCourse(t, named(t, w.Entries(), "step-1-again-at-the-end"), "1, 2, 1")

	w.App.SendsOnce = true
	wantScenes(t, w, "in-order hangs-up jobs-overlap")
}

func TestIndependentRequestsAreRepeatedTogether(t *testing.T) {
	w := flowOf(login, order)
	w.App.Flow = nil
	w.App.Requests = make([]player.Request, 2)
	wantScenes(t, w, "in-order hangs-up jobs-overlap sent-again two-at-once all-at-once")
	wantCourse(t, named(t, w.Entries(), "sent-again"), "1, 2, 2, 1")
	wantCourse(t, w.Generated(Each([]int{1, 1})), "2, 2, 1")

	w.App.SendsOnce = true
	wantScenes(t, w, "in-order hangs-up jobs-overlap all-at-once")
	wantCourse(t, w.Generated(Each([]int{1, 1})), "2, 1")
}

func TestHostsCachesAndASavedStartEachAddAScene(t *testing.T) {
	w := flowOf(login)
	w.HasHosts = true
	w.SetupOnce = true
	w.App.Caches = []string{"session:*"}
	wantScenes(t, w, "in-order hangs-up step-1-again host-fails cold-cache first-start")
	wantCourse(t, named(t, w.Entries(), "cold-cache"), "evict, 1, evict, 1, evict")
}

func TestOnlyBalancedReplicasWithoutFilesShareAFlow(t *testing.T) {
	w := flowOf(login, order)
	w.App.SendsOnce = true
	w.App.Replicas = map[string]int{observedtest.API: 2}
	w.App.Sticky = true
	wantScenes(t, w, "in-order hangs-up jobs-overlap")

	w.App.Sticky = false
	wantScenes(t, w, "in-order hangs-up jobs-overlap step-1-on-replica-2 step-2-on-replica-2")
	if sends := named(t, w.Entries(), "step-2-on-replica-2").Actions; sends[0].Replica != 0 || sends[1].Replica != 1 {
		t.Errorf("got %+v", sends)
	}

	w.Outline = flowOf(login, upload).Outline
	wantScenes(t, w, "in-order hangs-up")
}

func TestARaceIsJudgedBeforeTheLaterSteps(t *testing.T) {
	all := flowOf(login, order, cancel, upload).Entries()
	wantCourse(t, named(t, all, "step-3-overtakes").Apart(), "1, 2, 3 after the fault, end, go on")
	wantCourse(t, named(t, all, "step-3-overtakes"), "1, 2, 3 at the fault, end, go on")
	wantCourse(t, named(t, all, "step-3-is-overtaken"), "1, 2, 3 at the answer, end, go on")
}

func TestAMeetingSendsOrSkipsTheStepsBetweenItsRivals(t *testing.T) {
	w := flowOf(order, login, cancel)
	race := outline.Race{Held: w.Outline.Steps[0], Rival: w.Outline.Steps[2]}
	race.Meetings = []outline.Meeting{outline.AtLater}
	wantCourse(t, w.Meet(race).Overtakes(), "2, 1, 3 at the fault, end, go on")
	race.Meetings = []outline.Meeting{outline.AtEarlier}
	wantCourse(t, w.Meet(race).Overtakes(), "1, 3 at the fault, end, go on")
}

func TestEachSceneAimsAtItsOwnCalls(t *testing.T) {
	w := flowOf(login, order, cancel)
	run := observedtest.Run(login, order, cancel)
	run.Race = &observed.Race{Held: run.Steps[1], Rival: run.Steps[2]}
	// Call 0 handles login, 1 and 2 order, and 5 and 6 cancel. The worker makes 3 and 4.
	for _, c := range []struct {
		scene  string
		effort crashtable.Effort
		want   []int
	}{
		{"in-order", crashtable.Thorough, []int{0, 1, 2, 3, 4, 5, 6}},
		{"hangs-up", crashtable.HangUps, []int{0, 1, 2, 5, 6}},
		{"step-3-overtakes", crashtable.Held, []int{1, 2, 3, 4}},
		{"step-3-is-overtaken", crashtable.Held, []int{5, 6}},
	} {
		spans := w.Spans(named(t, w.Entries(), c.scene), run, run.Idle)
		var got []int
		for i, call := range run.Calls {
			selects := func(s crashtable.Span) bool {
				isWithin := s.Process == call.Process && s.From.Event < call.Event && call.Event < s.To.Event
				return isWithin && s.Effort == c.effort && (s.Touches == nil || s.Touches(call.Uses[0].Object))
			}
			if slices.ContainsFunc(spans, selects) {
				got = append(got, i)
			}
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s aims at the calls %v, want %v", c.scene, got, c.want)
		}
	}
}

func TestAHoldOutlastsTheRivalButNotTheClient(t *testing.T) {
	for lag, want := range map[time.Duration]time.Duration{4 * time.Second: 5 * time.Second, time.Minute: 29 * time.Second} {
		if got := flowOf().HoldFor(lag); got != want {
			t.Errorf("for a lag of %v: got %v, want %v", lag, got, want)
		}
	}
}

func deploysOf(requests ...observedtest.Request) Deploys {
	d := Deploys{Workload: flowOf(requests...), Steps: len(requests), Repeatable: []int{1}}
	d.App.OldPrograms = d.App.Programs
	return d
}

func TestEachDeployHasAControlThatKeepsItsVersion(t *testing.T) {
	all := deploysOf(login, order).Entries()
	for name, want := range map[string]string{
		"deploy-after-step-1":               "1, [api worker] to the new version, 2",
		"deploy-after-step-1-and-repeat-it": "1, [api worker] to the new version, 1, 2",
		"deploy-in-flight":                  "[api worker] to the new version at the fault, 1, 2",
		"deploy-worker-first-after-step-1":  "1, [worker] to the new version, 2, [api] to the new version at the end",
	} {
		deploy := named(t, all, name)
		wantCourse(t, deploy, want)
		wantCourse(t, named(t, all, deploy.Listed.Control), strings.ReplaceAll(want, "new", "old"))
	}
	rollback := named(t, all, "deploy-and-roll-back-after-step-1")
	wantCourse(t, rollback, "[api worker] to the new version, 1, [api worker] to the old version, 2")
	wantCourse(t, named(t, all, rollback.Listed.Control), "[api worker] to the new version, 1, [api worker] to the new version, 2")
}

func TestAProgramWithFilesNeverRunsBesideItsOldVersion(t *testing.T) {
	if got := deploysOf(upload).WithoutSurge(); !slices.Equal(got, []string{observedtest.API}) {
		t.Errorf("got %q", got)
	}
}

func TestOnlyABodyThatIsParsedAsAWholeGetsNoLikelyRun(t *testing.T) {
	for contentType, want := range map[string]bool{
		"application/json; charset=utf-8": false, "application/ld+json": false, "application/x-protobuf": false,
		"application/x-www-form-urlencoded": false, "application/x-ndjson": true, "application/jsonl": true, "text/csv": true,
	} {
		if got := !parsed.MatchString(contentType); got != want {
			t.Errorf("%s: the run is likely: %v, want %v", contentType, got, want)
		}
	}
}
