package stress

// A search can be split across machines: each writes the outcome of its shard, and simrun merge
// combines them.

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/text/textfile"
)

// Shard is part Number, from 0, of a search in Of parts.
type Shard struct{ Number, Of int }

// has reports whether the package or test with the given index belongs to the shard.
func (s Shard) has(index int) bool { return s.Of == 0 || index%s.Of == s.Number }

// splitsPackages reports whether the shards divide the tests of each package. With enough packages
// they divide those, so that each package is built only once.
func (s Shard) splitsPackages(packages int) bool { return packages < 2*s.Of }

// shardFile is what a shard writes.
type shardFile struct {
	// Stress is the version of this format.
	Stress int
	// Selection has the flags that all shards of one search share.
	Selection []string
	Shard     Shard
	Outcome   *Outcome
}

const shardVersion = 1

// WriteShard writes the outcome of the configured shard.
func (c *Config) WriteShard(out io.Writer, o *Outcome) error {
	selection := slices.Concat(c.Packages, c.buildFlags(false), c.testFlags(), []string{"-run=" + c.Run, "--against=" + c.Against})
	selection = append(selection, commitsOf("HEAD", c.Against)...)
	return json.NewEncoder(out).Encode(shardFile{Stress: shardVersion, Selection: selection, Shard: c.Shard, Outcome: o})
}

// commitsOf resolves revisions, so that shards of different commits are not merged. It leaves out
// what git cannot resolve, as outside a repository.
func commitsOf(revisions ...string) []string {
	var commits []string
	for _, name := range revisions {
		out, err := exec.Command("git", "rev-parse", "--verify", "--quiet", "--end-of-options", name+"^{commit}").Output()
		if err == nil {
			commits = append(commits, name+"="+strings.TrimSpace(string(out)))
		}
	}
	return commits
}

// IsShard reports whether a file begins as those of WriteShard do.
func IsShard(file textfile.File) bool {
	var head struct{ Stress int }
	return json.Unmarshal([]byte(file.Text), &head) == nil && head.Stress > 0
}

// ParseShards parses all shards of one search, and merges them.
func ParseShards(files []textfile.File) (*Outcome, error) {
	var first *shardFile
	var outcomes []*Outcome
	seen := map[int]string{}
	for _, read := range files {
		path := read.Path
		file, err := parseShard(path, read.Text)
		if err != nil {
			return nil, err
		}
		if first == nil {
			first = file
		}
		if !slices.Equal(file.Selection, first.Selection) || file.Shard.Of != first.Shard.Of {
			return nil, fmt.Errorf("%s is of another search than %s: stress %s, in %d shards",
				path, files[0].Path, strings.Join(file.Selection, " "), file.Shard.Of)
		}
		if other := seen[file.Shard.Number]; other != "" {
			return nil, fmt.Errorf("%s and %s are both shard %d/%d", other, path, file.Shard.Number, file.Shard.Of)
		}
		seen[file.Shard.Number] = path
		outcomes = append(outcomes, file.Outcome)
	}
	for number := range first.Shard.Of {
		if seen[number] == "" {
			return nil, fmt.Errorf("shard %d/%d is missing", number, first.Shard.Of)
		}
	}
	return Merge(outcomes...), nil
}

func parseShard(path, text string) (*shardFile, error) {
	file := &shardFile{}
	if err := json.Unmarshal([]byte(text), file); err != nil {
		return nil, fmt.Errorf("%s: %w; save only the standard output of stress --shard", path, err)
	}
	inRange := 0 <= file.Shard.Number && file.Shard.Number < file.Shard.Of
	if file.Stress != shardVersion || !inRange || !file.Outcome.isWhole() {
		return nil, fmt.Errorf("%s is not a shard of stress that this version has written", path)
	}
	return file, nil
}

// isWhole reports whether a decoded outcome has no null in place of a record. o may be nil.
func (o *Outcome) isWhole() bool {
	if o == nil || slices.Contains(o.Packages, nil) {
		return false
	}
	for _, p := range o.Packages {
		for _, t := range p.Tests {
			if t == nil || slices.Contains(t.Findings, nil) {
				return false
			}
		}
	}
	return true
}

// Merge combines outcomes, and groups and ranks their findings anew. It changes their records.
func Merge(outcomes ...*Outcome) *Outcome {
	merged := &Outcome{}
	for _, o := range outcomes {
		for _, p := range o.Packages {
			merged.addPackage(p)
		}
		for _, note := range o.Notes {
			if !slices.Contains(merged.Notes, note) {
				merged.Notes = append(merged.Notes, note)
			}
		}
		merged.Interrupted = merged.Interrupted || o.Interrupted
		merged.Revision = o.Revision
		merged.Undecided = cmp.Or(merged.Undecided, o.Undecided)
		merged.Comparisons = append(merged.Comparisons, o.Comparisons...)
		merged.Folders = merged.Folders.with(o.Folders...)
	}
	merged.regroup()
	return merged
}

// addPackage adds the tests of a package to those that another outcome has for it.
func (o *Outcome) addPackage(p *Package) {
	i := slices.IndexFunc(o.Packages, func(known *Package) bool { return known.ImportPath == p.ImportPath })
	if i < 0 {
		i = len(o.Packages)
		o.Packages = append(o.Packages, p)
	} else {
		o.Packages[i].Tests = append(o.Packages[i].Tests, p.Tests...)
	}
	for _, t := range p.Tests {
		t.Package = o.Packages[i]
		for _, f := range t.Findings {
			f.Test = t
		}
		if t.Doubtful != nil {
			t.Doubtful.Test = t
		}
	}
}

// regroup makes the causes anew, after findings have come or gone.
func (o *Outcome) regroup() {
	o.Causes = nil
	for _, f := range o.findings() {
		f.Group = nil
	}
	o.groupNarrowMargins()
	o.rank()
}
