package campaign

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/text/textfile"
	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
)

// A search can be split across machines: each writes the results of its shard, and "simrun merge"
// combines them.

// ShardFile is what a shard writes.
type ShardFile struct {
	Version int // of this format
	// Args are the search's arguments, without --shard.
	Args   []string
	Shard  explore.Shard
	Search *explore.Result `json:",omitzero"`
	// Units are read from older files of crashes and places, which have a result for each fault.
	Units map[int]*explore.Result `json:",omitzero"`
	// Counted is set if the results say which invariants were exercised. Older files do not.
	Counted bool
}

const shardVersion = 1

const maxShards = 10_000

// SetShard parses I/N.
func (x *Search) SetShard(text string) error {
	_, err := fmt.Sscanf(text, "%d/%d", &x.Shard.Number, &x.Shard.Of)
	if err != nil || text != fmt.Sprintf("%d/%d", x.Shard.Number, x.Shard.Of) ||
		x.Shard.Of < 1 || x.Shard.Of > maxShards || x.Shard.Number < 0 || x.Shard.Number >= x.Shard.Of {
		return fmt.Errorf("must be I/N, with I from 0 to N-1 and N up to %d, like 0/4", maxShards)
	}
	return nil
}

// checkShard rejects settings that would make shards depend on each other, or on the clock.
func (x *Search) checkShard() error {
	switch {
	case x.Shard.Of == 0:
		return nil
	case x.Strategy == "coverage":
		return errors.New("--shard with --strategy coverage, which learns from every run; use another strategy")
	case x.Limits.Budget > 0:
		return errors.New("--shard with --budget: what a shard searches must not depend on its speed; use --runs")
	case x.Report != "" || x.Assertions != "":
		return errors.New("--report and --assertions are for simrun merge, which has all shards")
	}
	return nil
}

// RunShard searches one shard and writes its ShardFile to out.
func (x *Search) RunShard(ctx context.Context, args []string, out, stderr io.Writer) (holds bool, err error) {
	x.Limits.Failures = 0 // a failure limit would make the result depend on timing
	result, err := x.search(ctx, stderr)
	if err != nil {
		return false, err
	}
	if result.Interrupted {
		return false, errors.New("interrupted: a shard that is not complete is of no use")
	}
	file := ShardFile{Version: shardVersion, Shard: x.Shard, Search: result.found, Counted: true}
	for i := 0; i < len(args); i++ {
		name, _, joined := strings.Cut(strings.TrimLeft(args[i], "-"), "=")
		if name != "shard" {
			file.Args = append(file.Args, args[i])
		} else if !joined {
			i++
		}
	}
	return true, json.NewEncoder(out).Encode(file) // merge gives the verdict
}

// Merge makes Run combine the results of the shards instead of searching.
func (x *Search) Merge(shards []*ShardFile) {
	x.shards, x.Limits.Failures = []*explore.Result{}, 0
	for _, shard := range shards {
		if shard.Search != nil {
			x.shards = append(x.shards, shard.Search)
		}
		for _, unit := range shard.Units {
			unit.Complete = true
			x.shards = append(x.shards, unit)
		}
		x.uncounted = x.uncounted || !shard.Counted
	}
}

// ParseShards parses all shards of one search.
func ParseShards(files []textfile.File) (shards []*ShardFile, err error) {
	seen := map[int]string{}
	for _, read := range files {
		path := read.Path
		text := read.Text
		file := &ShardFile{}
		err = json.Unmarshal([]byte(text), file)
		shards = append(shards, file)
		syntax, _ := errors.AsType[*json.SyntaxError](err)
		field, _ := errors.AsType[*json.UnmarshalTypeError](err)
		switch {
		case syntax != nil:
			line := 1 + strings.Count(text[:syntax.Offset], "\n")
			return nil, fmt.Errorf("%s: line %d: %w; save only the output of explore --shard", path, line, err)
		case field != nil && field.Field != "":
			return nil, fmt.Errorf("%s: %s cannot be this %s; run the shard again", path, field.Field, field.Value)
		case err != nil || file.Version != shardVersion || (file.Search == nil) == (file.Units == nil),
			file.Shard.Number < 0 || file.Shard.Number >= file.Shard.Of:
			return nil, fmt.Errorf("%s is not a shard that this version has written; pass what explore --shard writes", path)
		case !reflect.DeepEqual(file.Args, shards[0].Args) || file.Shard.Of != shards[0].Shard.Of:
			return nil, fmt.Errorf("%s is of another search than %s: explore %s, in %d shards",
				path, files[0].Path, strings.Join(file.Args, " "), file.Shard.Of)
		case seen[file.Shard.Number] != "":
			return nil, fmt.Errorf("%s and %s are the same shard", seen[file.Shard.Number], path)
		}
		seen[file.Shard.Number] = path
	}
	for number := range shards[0].Shard.Of {
		if seen[number] == "" {
			return nil, fmt.Errorf("shard %d/%d is missing", number, shards[0].Shard.Of)
		}
	}
	return shards, nil
}

// runOrMerge runs the search, or merges its shards if there are any.
func (x *Search) runOrMerge(strategy explore.Strategy) (*explore.Result, error) {
	if x.shards != nil {
		return explore.Merge(x.shards, BugOf(x.Mutant))
	}
	return explore.Search(strategy, BugOf(x.Mutant), x.Limits)
}
