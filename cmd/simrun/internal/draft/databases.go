package draft

// Types that need a database, and the ready-made tests for what is usually built on one.

import (
	"go/types"
	"regexp"
	"slices"
)

var (
	// client matches the handle of a database, with the path of its package.
	client = regexp.MustCompile(`^\*?(database/sql|.*/(sqlx|pgx|pgxpool|gorm|bun|go-redis|redis|rueidis|mongo)(/v\d+)?)` +
		`\.(DB|Conn|Pool|Client|UniversalClient|ClusterClient|Cmdable|Database|Collection)$`)
	ofQueue = regexp.MustCompile(`^(Enqueue|Dequeue)`)
	ofLock  = regexp.MustCompile(`^(TryLock|Lock|Obtain|Campaign)`)
)

func isDatabase(t types.Type) bool { return client.MatchString(types.Unalias(t).String()) }

// tableHint returns "" for a type that is unlikely to be a job queue or a distributed lock.
func tableHint(methods []*types.Func, usesDatabase bool) string {
	takesContext := func(m *types.Func) bool {
		parameters := m.Signature().Params()
		return parameters.Len() > 0 && parameters.At(0).Type().String() == "context.Context"
	}
	suggests := func(m *types.Func) bool {
		return ofQueue.MatchString(m.Name()) || (ofLock.MatchString(m.Name()) && takesContext(m))
	}
	if !usesDatabase && !slices.ContainsFunc(methods, suggests) {
		return ""
	}
	return "for a job queue or a distributed lock, simtest/queuetest and simtest/locktest bring the workload and the invariants"
}
