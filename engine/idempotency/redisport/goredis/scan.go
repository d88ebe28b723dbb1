package goredis

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/redis/go-redis/v9"

	"github.com/fencepost-sim/fencepost/internal/protocol/redisport"
)

// position is a scan cursor: a master, its run_id, and its SCAN cursor. A SCAN cursor is valid only
// for the process that issued it. Another process hashes keys with a different seed and could skip
// some (see "Calling SCAN with a corrupted cursor" in the Redis documentation).
type position struct {
	node, runID string
	at          uint64
}

func (p position) String() string {
	return strings.Join([]string{p.node, p.runID, strconv.FormatUint(p.at, 10)}, "|")
}

// parsePosition treats a malformed cursor as the start. An error would stop sweeping permanently.
func parsePosition(cursor string) position {
	parts := strings.Split(cursor, "|")
	if len(parts) != 3 {
		return position{}
	}
	at, err := strconv.ParseUint(parts[2], 10, 64)
	if err != nil {
		return position{}
	}
	return position{parts[0], parts[1], at}
}

type master struct {
	name   string
	client redis.Cmdable
}

// masters returns the servers that hold keys, in a fixed order.
func (a *Adapter) masters(ctx context.Context) (found []master, err error) {
	var mu sync.Mutex
	add := func(_ context.Context, c *redis.Client) error {
		mu.Lock()
		defer mu.Unlock()
		found = append(found, master{c.Options().Addr, c})
		return nil
	}
	switch c := a.client.(type) {
	case clusterClient:
		err = c.ForEachMaster(ctx, add)
	default:
		return []master{{"", a.client}}, nil
	}
	slices.SortFunc(found, func(a, b master) int { return cmp.Compare(a.name, b.name) })
	return found, err
}

// Scan implements redisport.Port. It scans the masters in sequence.
func (a *Adapter) Scan(ctx context.Context, scan redisport.Scan) (page redisport.Page, err error) {
	ctx, cancel := context.WithTimeout(ctx, a.options.CallTimeout)
	defer cancel()
	from := parsePosition(scan.Cursor)
	nodes, err := a.masters(ctx)
	if err != nil {
		return page, err
	}
	i, same := slices.BinarySearchFunc(nodes, from.node, func(m master, name string) int { return cmp.Compare(m.name, name) })
	if i == len(nodes) { // the last master left the cluster
		return page, nil
	}
	if !same {
		from = position{node: nodes[i].name}
	}
	keys, next, err := scanNode(ctx, nodes[i].client, scan, from)
	if err != nil {
		return page, err
	}
	page.Keys = keys
	switch {
	case next.at != 0:
		page.Next = next.String()
	case i+1 < len(nodes):
		page.Next = position{node: nodes[i+1].name}.String()
	}
	return page, nil
}

// scanNode runs one SCAN, and reads the server's run_id in the same round trip. If that has
// changed, it restarts the scan of this node.
func scanNode(ctx context.Context, client redis.Cmdable, scan redisport.Scan, from position) (keys []string, next position, err error) {
	var info *redis.StringCmd
	var step *redis.ScanCmd
	for {
		_, err = client.Pipelined(ctx, func(p redis.Pipeliner) error {
			info = p.Info(ctx, "server")
			step = p.Scan(ctx, from.at, scan.Prefix+"*", int64(scan.Count))
			return nil
		})
		if err != nil {
			return nil, next, err
		}
		runID := infoField(info.Val(), "run_id")
		if from.at == 0 || runID == from.runID {
			keys, at := step.Val()
			return keys, position{from.node, runID, at}, nil
		}
		from.at = 0
	}
}
