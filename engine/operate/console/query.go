package console

// The parameters of a page's address, and what they select.

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/engine/operate"
	"github.com/fencepost-sim/fencepost/internal/opsformat"
)

func scopeOf(query url.Values) operate.Scope {
	return operate.Scope{Group: query.Get("group"), Topic: query.Get("topic")}
}

func filterOf(query url.Values) (operate.Filter, error) {
	since, sinceErr := opsformat.ParseTime(query.Get("since"), time.Now())
	until, untilErr := opsformat.ParseTime(query.Get("until"), time.Now())
	return operate.Filter{
		Scope: scopeOf(query), State: cmp.Or(operate.State(query.Get("state")), operate.Failed),
		OrderingKeys: keysOf(query), ErrorContains: query.Get("error"), ErrorKey: query.Get("like"),
		Since: since, Until: until,
	}, cmp.Or(sinceErr, untilErr)
}

// keysOf returns the selected ordering keys. A form sends an empty key for any, so the events
// without a key have a parameter of their own. A typed key replaces it, as it does in the form's
// field.
func keysOf(query url.Values) []string {
	keys := slices.DeleteFunc(slices.Clone(query["key"]), func(key string) bool { return key == "" })
	if len(keys) == 0 && query.Get("nokey") != "" {
		return []string{""}
	}
	return keys
}

func refOf(query url.Values) (operate.Ref, error) {
	attempt, err := strconv.Atoi(cmp.Or(query.Get("attempt"), "0"))
	if err != nil {
		err = fmt.Errorf("%w: attempt %q is not a number", operate.ErrInvalid, query.Get("attempt"))
	}
	event := opsformat.EventID(query.Get("event"))
	return operate.Ref{Group: query.Get("group"), EventID: event, Attempt: attempt}, err
}

// trim removes the spaces around these parameters, and reports whether there were any.
func trim(query url.Values, names ...string) (changed bool) {
	for _, name := range names {
		if trimmed := strings.TrimSpace(query.Get(name)); trimmed != query.Get(name) {
			query.Set(name, trimmed)
			changed = true
		}
	}
	return changed
}

// hasErrors reports whether deliveries in the state can be selected by their errors.
func hasErrors(state operate.State) bool { return state.Retryable() || state == operate.Retrying }

// dropUnsuitable removes the conditions that the query's state cannot have, and returns a notice
// about them, or "". The form still sends them when only its state was changed.
func dropUnsuitable(query url.Values) (notice string) {
	state := cmp.Or(operate.State(query.Get("state")), operate.Failed)
	if hasErrors(state) || !slices.Contains(operate.States(), state) {
		return ""
	}
	var dropped []string
	if query.Get("error")+query.Get("like") != "" {
		query.Del("error")
		query.Del("like")
		dropped = append(dropped, "error")
	}
	if state != operate.Succeeded && query.Get("since")+query.Get("until") != "" {
		query.Del("since")
		query.Del("until")
		dropped = append(dropped, "time")
	}
	if len(dropped) == 0 {
		return ""
	}
	return fmt.Sprintf("The filter by %s was dropped, since it does not apply to %s deliveries.",
		strings.Join(dropped, " and "), state)
}
