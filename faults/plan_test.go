package faults

import (
	"cmp"
	"errors"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"
	"pgregory.net/rapid"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// anyFault generates a valid fault of any kind.
func anyFault(t *rapid.T) Fault {
	entry := rapid.SampledFrom(Catalogue).Draw(t, "entry")
	fault := Fault{
		Kind:       entry.Kind,
		Process:    rapid.StringN(1, 20, -1).Draw(t, "process"),
		Occurrence: rapid.IntRange(1, 9).Draw(t, "occurrence"),
	}
	if entry.Stream {
		fault.Count = rapid.SampledFrom([]int{All, 1, 2, 7}).Draw(t, "count")
	} else {
		fault.Point = rapid.SampledFrom([]string{"attempt.claim", "net.send.worker 1"}).Draw(t, "point")
		fault.Position = rapid.SampledFrom(entry.Positions).Draw(t, "position")
	}
	if entry.Span != "" {
		maxSpan := cmp.Or(entry.Most, 100*time.Second)
		fault.Span = time.Duration(rapid.Int64Range(1, maxSpan.Milliseconds()).Draw(t, "milliseconds")) * time.Millisecond
	}
	return fault
}

func TestPlanTextIsReadBackAsTheSamePlan(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		plan := Plan{Schedule: rapid.SampledFrom(Schedules).Draw(t, "schedule")}
		if plan.Schedule == Priorities {
			plan.Depth, plan.Steps = rapid.IntRange(1, 5).Draw(t, "depth"), rapid.IntRange(1, 9999).Draw(t, "steps")
		}
		for range rapid.IntRange(0, 4).Draw(t, "faults") {
			plan.Faults = append(plan.Faults, anyFault(t))
		}
		for range rapid.IntRange(0, 4).Draw(t, "choices") {
			plan.Choices = append(plan.Choices, Choice{rapid.IntRange(1, 999).Draw(t, "step"), rapid.IntRange(1, 9).Draw(t, "take")})
		}
		text := plan.String()
		again, err := Parse(text)
		if err != nil {
			t.Fatalf("cannot read back\n%s: %v", text, err)
		}
		if again.String() != text {
			t.Fatalf("wrote\n%s\nread\n%s", text, again)
		}
	})
}

func TestMalformedPlansNameTheLineTheFieldAndTheMistake(t *testing.T) {
	for _, c := range []struct{ text, want string }{
		{"fault explode process=w", `unknown kind "explode"; the kinds are crash, freeze`},
		{"\nfault crash process= point=x position=after", "line 2: faults: invalid: crash: process must not be empty"},
		{"fault crash process=w position=after", "point must name an injection point"},
		{"schedule priorities", "depth=0 steps=0: depth must be from 1 to 100, and steps positive"},
		{"schedule seeded depth=2", "only the schedule priorities takes depth and steps"},
		{"schedule priorities width=2", `schedule field "width=2" is unknown; the fields are depth, steps`},
		{"fault crash process=w point=x position=sideways", `position "sideways" must be one of [before unanswered after]`},
		{"fault crash process=w point=driver.findOneAndUpdate position=after",
			`point "driver.findOneAndUpdate" names no command of MongoDB; did you mean findAndModify`},
		{"fault crash process=w point=x position=after occurrence=0", "occurrence 0 must be positive"},
		{"fault crash process=w point=x position=after occurrence=many", `fault field "occurrence=many"`},
		{"fault freeze process=w point=x position=after", "span must be a duration other than zero"},
		{"fault lose-reply process=w point=x position=unanswered span=1s", "span 1s is given, but this kind takes none"},
		{"fault redis-failover point=redis.get count=0", "count 0 would mean the default"},
		{"fault lose-reply point=http.POST count=0", "count 0 would mean the default"},
		{"fault drop-notifications process=w count=0", "count 0 must be positive, or all"},
		{"fault crash process=w colour=red", `fault field "colour=red"`},
		{"schedule alphabetic", `schedule "alphabetic" must be one of listed, seeded`},
		{"#\nchoose step=0 take=1", "line 2: faults: invalid: choice step=0 take=1"},
		{"choose step=x take=1", `choice field "step=x"`},
		{"wait 5s", `"wait 5s" must begin with schedule`},
	} {
		_, err := Parse(c.text)
		if !errors.Is(err, ErrInvalid) || !strings.Contains(err.Error(), c.want) {
			t.Errorf("Parse(%q) = %v; want ErrInvalid with %q", c.text, err, c.want)
		}
	}
}

func TestBothSpellingsGiveTheSamePlan(t *testing.T) {
	const want = "fault failover process=any point=driver.insert position=before occurrence=1 span=2s\n"
	for _, text := range []string{want, "\ufeff\r\n\tstepdown command='insert' for=2s # why\r\n"} {
		if plan, err := Parse(text); err != nil || plan.String() != want {
			t.Errorf("%q: got %s, %v", text, plan, err)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add("schedule priorities depth=2 steps=9\nchoose step=1 take=2")
	f.Add(`fault crash process="a b" point=x span=1s # why`)
	f.Add("drop-notifications count=all")
	f.Fuzz(func(t *testing.T, text string) {
		plan, err := Parse(text)
		if err != nil {
			return
		}
		again, err := Parse(plan.String())
		if err != nil || plan.Validate() != nil || again.String() != plan.String() {
			t.Errorf("wrote %q, read %q, %v", plan, again, err)
		}
	})
}

func TestPointsBetweenCallsAreValidated(t *testing.T) {
	for line, problem := range map[string]string{
		"crash point=time.1.5s":                         "",
		"crash point=time.5":                            "such as time.1.5s",
		"crash point=time.-1s":                          "such as time.1.5s",
		"pause point=sync.pool.go span=1s":              "",
		"pause point=driver.insert span=1s":             "pause needs a point sync.FILE",
		"crash point=sync.pool.go position=after":       "needs the position before",
		"latency point=process.start span=2m":           "at most 1m0s",
		"crash point=net.receive.client position=after": "",
	} {
		if _, err := Parse(line); (err == nil) != (problem == "") || err != nil && !strings.Contains(err.Error(), problem) {
			t.Errorf("%s: got %v, want %q", line, err, problem)
		}
	}
}

func TestSceneAndEndlessStallSurviveTheirText(t *testing.T) {
	const text = "fault stall process=w point=redis.eval position=before occurrence=1 span=forever\nscene backlog\n"
	plan, err := Parse(text)
	if err != nil || plan.Scene != "backlog" || plan.Faults[0].Span != Forever || plan.String() != text {
		t.Errorf("got %q, %v", plan, err)
	}
	for text, want := range map[string]string{
		"scene":                                "takes one name",
		"crash point=time.1s scene=a\nscene b": `has "a" already`,
		"scene a\nscene b":                     `has "a" already`,
		"freeze point=time.1s span=forever":    "only a stall",
	} {
		if _, err := Parse(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: want %q, got %v", text, want, err)
		}
	}
}
