//go:build fencepost_integration

package replay

// A theatre on Redis, with a flow for each bug, so that the line for one race cannot cover another.
// Release 654910a6 wrote the lines for them, and kept plans. Some plans count the operations of
// this file on memory: do not edit or rename it.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
	"github.com/fencepost-sim/fencepost/simtest/simredis"
)

// theatreFlows has the fields of the service that differ between the flows.
var theatreFlows = map[string]servicetest.Service{
	"refused by a status":      {Flow: posts("/redeem?name=ada&code=premiere")},
	"refused by a page":        {Flow: posts("/form?name=ada&code=premiere")},
	"lost update":              {Flow: posts("/vote?name=ada")},
	"success of a given rival": {Flow: posts("/claim"), Rivals: bobAt("POST /claim")},
	"update of a given rival":  {Flow: posts("/applaud"), Rivals: bobAt("POST /applaud")},
	"success past a lease":     {Flow: posts("/locked/redeem?name=ada&code=premiere")},
	"update past a lease":      {Flow: posts("/locked/vote?name=ada")},
	"success in memory":        {Flow: posts("/box"), Rivals: bobAt("POST /box")},
	"update in memory":         {Flow: postsAndReads("/till", "2", "/pay", "/tip"), SendsOnce: true},
	"cache in memory":          {Flow: postsAndReads("/title", "Hamlet", "/title")},
	"plain repeats":            {Flow: posts("/reviews", "/invite"), Hosts: []string{"mail.example"}},
	"no expiry":                {Flow: posts("/hold")},
	"extra record":             {Flow: posts("/print")},
}

func openTheatre(flow string) func(*simtest.World) servicetest.Service {
	return func(w *simtest.World) servicetest.Service {
		options := redis.Options{
			Addr:            simredis.New(w, simredis.Options{}).Addr(),
			MaxRetries:      -1,
			DisableIdentity: true,
			ReadTimeout:     time.Minute,
		}
		service := theatreFlows[flow]
		service.Funcs = map[string]func(context.Context, *simtest.Process) error{
			"api": func(ctx context.Context, _ *simtest.Process) error {
				th := &theatre{db: redis.NewClient(new(options))}
				return th.serve(ctx)
			},
		}
		service.Setup = posts("/setup")
		service.Recovery = 10 * time.Second
		return service
	}
}

func bobAt(step string) map[string]func(*http.Request) {
	return map[string]func(*http.Request){step: func(r *http.Request) { r.Header.Set("Login", "bob") }}
}

func posts(paths ...string) func(context.Context, *http.Client) error {
	return func(_ context.Context, client *http.Client) error {
		for _, path := range paths {
			response, err := client.Post("http://api"+path, "", nil)
			if err != nil {
				return err
			}
			response.Body.Close()
		}
		return nil
	}
}

// postsAndReads asserts the body of a page after the posts.
func postsAndReads(page, want string, paths ...string) func(context.Context, *http.Client) error {
	return func(ctx context.Context, client *http.Client) error {
		if err := posts(paths...)(ctx, client); err != nil {
			return err
		}
		response, err := client.Get("http://api" + page)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		body, err := io.ReadAll(response.Body)
		if err == nil && string(body) != want {
			return fmt.Errorf("%s shows %q", page, body)
		}
		return err
	}
}

type theatre struct {
	db    *redis.Client
	box   atomic.Pointer[string]
	till  atomic.Int64
	cache sync.Map
}

// theatreAction returns the body of the answer.
type theatreAction func(ctx context.Context, user string) (string, error)

var errTaken = errors.New("another user has it")

func (th *theatre) serve(stop context.Context) error {
	ctx := context.Background()
	actions := map[string]theatreAction{
		"POST /setup":         th.setUp,
		"POST /redeem":        th.redeem,
		"POST /claim":         th.redeem,
		"POST /form":          th.redeemByForm,
		"POST /vote":          th.vote,
		"POST /applaud":       th.vote,
		"POST /locked/redeem": th.locked(th.redeem),
		"POST /locked/vote":   th.locked(th.vote),
		"POST /box":           th.takeBox,
		"POST /pay":           th.pay,
		"POST /tip":           th.tip,
		"GET /till":           th.showTill,
		"POST /title":         th.setTitle,
		"GET /title":          th.showTitle,
		"POST /reviews":       th.review,
		"POST /invite":        th.invite,
		"POST /hold":          th.hold,
		"POST /print":         th.print,
	}
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if code := r.FormValue("code"); code != "" && code != "premiere" {
			w.WriteHeader(http.StatusNotFound)
			return
		}
		user := cmp.Or(r.FormValue("name"), r.Header.Get("Login"), "ada")
		body, err := actions[r.Method+" "+r.URL.Path](ctx, user)
		switch {
		case errors.Is(err, errTaken):
			w.WriteHeader(http.StatusForbidden)
		case err != nil:
			w.WriteHeader(http.StatusServiceUnavailable)
		default:
			fmt.Fprint(w, body)
		}
	})}
	go server.ListenAndServe()
	<-stop.Done()
	return server.Shutdown(ctx)
}

func (th *theatre) setUp(ctx context.Context, _ string) (string, error) {
	return "", errors.Join(
		th.db.HSet(ctx, "voucher", "code", "premiere", "owner", "").Err(),
		th.db.HSet(ctx, "poll", "votes", 0).Err(),
		th.db.Set(ctx, "title", "Faust", 0).Err(),
	)
}

// redeem is safe to repeat, but two users can both pass its check.
func (th *theatre) redeem(ctx context.Context, user string) (string, error) {
	owner, err := th.db.HGet(ctx, "voucher", "owner").Result()
	if err != nil {
		return "", err
	}
	if owner != "" && owner != user {
		return "", errTaken
	}
	if err := th.db.HSet(ctx, "voucher", "owner", user).Err(); err != nil {
		return "", err
	}
	return "", th.db.SAdd(ctx, "audience", user).Err()
}

func (th *theatre) redeemByForm(ctx context.Context, user string) (string, error) {
	body, err := th.redeem(ctx, user)
	if errors.Is(err, errTaken) {
		return "the voucher is spent", nil
	}
	return body, err
}

// vote counts a user once, but may overwrite the vote of another user.
func (th *theatre) vote(ctx context.Context, user string) (string, error) {
	poll, err := th.db.HGetAll(ctx, "poll").Result()
	if err != nil || poll[user] != "" {
		return "", err
	}
	votes, err := strconv.Atoi(poll["votes"])
	if err != nil {
		return "", err
	}
	return "", th.db.HSet(ctx, "poll", "votes", votes+1, user, "voted").Err()
}

// locked protects an action only until the lease expires.
func (th *theatre) locked(action theatreAction) theatreAction {
	return func(ctx context.Context, user string) (string, error) {
		isFree, err := th.db.SetNX(ctx, "lock", "held", 4*time.Second).Result()
		if err != nil {
			return "", err
		}
		if !isFree {
			return "", errors.New("the lock is busy")
		}
		defer th.db.Del(ctx, "lock")
		return action(ctx, user)
	}
}

// takeBox checks and stores in two atomic operations.
func (th *theatre) takeBox(_ context.Context, user string) (string, error) {
	if owner := th.box.Load(); owner != nil && *owner != user {
		return "", errTaken
	}
	th.box.Store(&user)
	return "", nil
}

// pay may overwrite a tip.
func (th *theatre) pay(context.Context, string) (string, error) {
	total := th.till.Load()
	th.till.Store(total + 1)
	return "", nil
}

func (th *theatre) tip(context.Context, string) (string, error) {
	th.till.Add(1)
	return "", nil
}

func (th *theatre) showTill(context.Context, string) (string, error) {
	return fmt.Sprint(th.till.Load()), nil
}

func (th *theatre) setTitle(ctx context.Context, _ string) (string, error) {
	defer th.cache.Clear()
	return "", th.db.Set(ctx, "title", "Hamlet", 0).Err()
}

// showTitle may cache the old title after setTitle has cleared the cache.
func (th *theatre) showTitle(ctx context.Context, _ string) (string, error) {
	if title, ok := th.cache.Load("title"); ok {
		return fmt.Sprint(title), nil
	}
	title, err := th.db.Get(ctx, "title").Result()
	if err != nil {
		return "", err
	}
	th.cache.Store("title", title)
	return title, nil
}

// review stores another record for each repeat.
func (th *theatre) review(ctx context.Context, _ string) (string, error) {
	return "", th.db.RPush(ctx, "reviews", `{"stars": 5}`).Err()
}

// invite counts and sends another mail for each repeat.
func (th *theatre) invite(ctx context.Context, _ string) (string, error) {
	if err := post("mail.example/invitation"); err != nil {
		return "", err
	}
	return "", th.db.Incr(ctx, "invitations").Err()
}

// hold ignores that it has failed to set the expiry.
func (th *theatre) hold(ctx context.Context, _ string) (string, error) {
	if err := th.db.Set(ctx, "hold", "stalls", 0).Err(); err != nil {
		return "", err
	}
	th.db.Expire(ctx, "hold", time.Hour)
	return "", nil
}

// print ignores that it has failed to delete its draft.
func (th *theatre) print(ctx context.Context, user string) (string, error) {
	if err := th.db.SAdd(ctx, "drafts", user).Err(); err != nil {
		return "", err
	}
	if err := th.db.SAdd(ctx, "tickets", user).Err(); err != nil {
		return "", err
	}
	th.db.SRem(ctx, "drafts", user)
	return "", nil
}
