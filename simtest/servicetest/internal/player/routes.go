package player

// The name of a request, which must be the same in every run.

import (
	"context"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
)

type nameKey struct{}

// WithStepName implements the function of that name in package servicetest.
func WithStepName(ctx context.Context, name string) context.Context {
	return context.WithValue(ctx, nameKey{}, name)
}

// Routes has the route of each request of a flow by its place. A request that fits it gets that
// name, whatever its random parts look like.
type Routes map[history.Place]Route

// Route has * for each part that varies.
type Route struct {
	// Segments has the method, and then the parts of the path.
	Segments []string
	// Parameter tells the step from others with those segments, unless it is "".
	Parameter, Value string
}

func routeOf(method string, address *url.URL) Route {
	r := Route{Segments: []string{method + " "}}
	for segment := range strings.SplitSeq(strings.TrimPrefix(address.Path, "/"), "/") {
		r.Segments = append(r.Segments, general(segment))
	}
	return r
}

// general also masks the separators at the ends of a token.
func general(text string) string {
	text = state.General(text)
	if strings.Trim(text, "-_.=~") == "*" {
		return "*"
	}
	return text
}

func (r Route) String() string {
	text := strings.Join(r.Segments, "/")
	if r.Parameter != "" {
		text += "?" + state.Safe(r.Parameter) + "=" + r.Value
	}
	return text
}

// WithoutQuery returns the name that all steps with the path of a route share.
func WithoutQuery(route string) string {
	path, _, _ := strings.Cut(route, "?")
	return path
}

// of returns "" if the flow has taken another way. One that polls may have further reads.
func (all Routes) of(place history.Place, r Request) string {
	route, ok := all[place]
	for ; !ok && place.Read > 1; route, ok = all[place] {
		place.Read--
	}
	fits := func(usual, own string) bool { return usual == "*" || usual == own }
	fitsQuery := route.Parameter == "" || fits(route.Value, general(r.parsed().Query().Get(route.Parameter)))
	if !ok || !fitsQuery || !slices.EqualFunc(route.Segments, routeOf(r.Method, r.parsed()).Segments, fits) {
		return ""
	}
	return route.String()
}

// LearnRoutes takes a run of a flow without faults, and others with other random numbers. It
// reports whether a request of the first run has another name now.
func LearnRoutes(runs ...*observed.Observation) (_ Routes, renames bool) {
	all, queries := Routes{}, map[history.Place]map[string]string{}
	names := map[history.Place]string{}
	for i, run := range runs {
		for _, s := range slices.Concat(run.Steps, run.Reads) {
			address := Request{URL: s.Request.URL}.parsed()
			own := routeOf(s.Request.Method, address)
			if i == 0 && own.String() == s.Route { // the user and a protocol have not named it
				all[s.Place], queries[s.Place], names[s.Place] = own, map[string]string{}, s.Route
				for name := range address.Query() {
					queries[s.Place][name] = general(address.Query().Get(name))
				}
			}
			if route := all[s.Place]; len(route.Segments) == len(own.Segments) && route.Segments[0] == own.Segments[0] {
				maskDifferences(route, queries[s.Place], own, address.Query())
			}
		}
	}
	paths := maps.Clone(all)
	for place, route := range paths {
		for _, other := range slices.SortedFunc(maps.Keys(paths), history.Place.Compare) {
			if !place.IsRead() && !other.IsRead() && route.Parameter == "" && slices.Equal(paths[other].Segments, route.Segments) {
				route.Parameter = firstDifference(queries[place], queries[other])
				route.Value = queries[place][route.Parameter]
			}
		}
		all[place] = route
		renames = renames || route.String() != names[place]
	}
	return all, renames
}

func maskDifferences(route Route, query map[string]string, other Route, otherQuery url.Values) {
	for i, segment := range other.Segments {
		if route.Segments[i] != segment {
			route.Segments[i] = "*"
		}
	}
	for name, value := range query {
		if value != general(otherQuery.Get(name)) {
			query[name] = "*"
		}
	}
}

// firstDifference returns a parameter of a query that is fit for a name, or "".
func firstDifference(query, other map[string]string) string {
	const longest = 48
	for _, name := range slices.Sorted(maps.Keys(query)) {
		value := query[name]
		if value != other[name] && value != "*" && value != "" && len(name+value) <= longest && !state.SecretName.MatchString(name) {
			return name
		}
	}
	return ""
}
