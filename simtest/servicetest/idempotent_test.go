//go:build fencepost_integration

package servicetest_test

// HTTP lets the answer to a repeated DELETE or PUT differ, but not its effect.

import (
	"net/http"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
	"github.com/fencepost-sim/fencepost/simtest/simredis"
)

// trashing checks whether a note is in the trash, and then puts it there. A repeat gets a status.
func trashing(request string, ofRepeat int, trash func(db *redis.Client, user string) error) opener {
	return func(w *simtest.World) servicetest.Service {
		options := redis.Options{Addr: simredis.New(w, simredis.Options{}).Addr(), MaxRetries: -1, DisableIdentity: true}
		s := api(func(_ *simtest.Process, out http.ResponseWriter, r *http.Request) error {
			db := redis.NewClient(new(options))
			defer db.Close()
			isGone, err := do(db, "exists", "trash").Bool()
			if err != nil {
				return err
			}
			if isGone {
				out.WriteHeader(ofRepeat)
				return nil
			}
			return trash(db, r.FormValue("user"))
		})
		s.Flow = flowOf(script(request))
		return s
	}
}

func TestOnlyTheAnswerToARepeatedDeleteOrPutMayDiffer(t *testing.T) {
	once := func(db *redis.Client, user string) error { return do(db, "setnx", "trash", user).Err() }
	twice := func(db *redis.Client, user string) error { return do(db, "rpush", "trash", user).Err() }
	for name, c := range map[string]struct {
		open      opener
		isCorrect bool
	}{
		"404 for a repeated DELETE":      {trashing("DELETE /note?user=ada", http.StatusNotFound, once), true},
		"204 for a repeated DELETE":      {trashing("DELETE /note?user=ada", http.StatusNoContent, once), true},
		"412 for a repeated PUT":         {trashing("PUT /note", http.StatusPreconditionFailed, once), true},
		"a DELETE with two effects":      {trashing("DELETE /note?user=ada", http.StatusNotFound, twice), false},
		"403 for a repeated DELETE":      {trashing("DELETE /note?user=ada", http.StatusForbidden, once), false},
		"404 for a repeated POST":        {trashing("POST /note?user=ada", http.StatusNotFound, once), false},
		"success for another user's PUT": {trashing("PUT /note?user=ada", http.StatusPreconditionFailed, once), false},
	} {
		if found := findingsOf(t, only(faults.Stall, faults.LoseReply, faults.Crash), c.open); (len(found) == 0) != c.isCorrect {
			t.Errorf("%s: got %d findings:\n%s", name, len(found), printed(t, only(faults.Stall, faults.LoseReply, faults.Crash), c.open))
		}
	}
}

func TestLateCopyOfAPutMayUndoALaterStep(t *testing.T) {
	editing := func(method string) opener {
		return forUsers(func() userHandler {
			return func(db *redis.Client, r *http.Request) (string, error) {
				return "", do(db, "set", "bio", r.FormValue("bio")).Err()
			}
		}, method+" /profile?bio=maths", "PATCH /profile?bio=engines")
	}
	wantFindings(t, only(faults.LoseReply, faults.Crash), editing("PUT"))
	wantFindings(t, only(), editing("POST"), "a repeat of POST /profile affects redis:bio")
}

// Each twin looks first, and words its answer by what it has seen.
func TestTwoRequestsMayBothBeThankedForOneRecord(t *testing.T) {
	thanking := func(key string, exists bool, write ...any) opener {
		return forUsers(func() userHandler {
			return func(db *redis.Client, r *http.Request) (string, error) {
				if found, err := do(db, "exists", key).Bool(); err != nil || found != exists {
					return "too late", err
				}
				return "thank you", do(db, append(write, r.FormValue("name"))...).Err()
			}
		}, "POST /join?name=ada")
	}
	wantNoFinding(t, thanking("owner", false, "setnx", "owner"))
	const name = "POST /join is accepted twice if it races with another user"
	wantFirst(t, onlyRaces, thanking("owner", false, "set", "owner"), name, "wrong without a fault")
	wantFirst(t, onlyRaces, thanking("codes", true, "del", "codes"), name, "wrong without a fault")
}
