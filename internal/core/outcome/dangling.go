package outcome

// References to a record or a file that does not exist.

import (
	"maps"
	"path"
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// Link is a field whose values all refer to records or files in each reference.
type Link struct {
	from, to column
	// target is a source to which it has referred. For files, to stands for all of those.
	target string
}

// Sources returns the source of the field, and one to which it refers.
func (k Link) Sources() (from, to string) { return k.from.source, k.target }

// anyFile is the column of all file names.
var anyFile = column{state.FilePrefix, state.KeyField}

// referrer is a field that may refer to something by an ID, or by the name of a file.
type referrer struct {
	record   *shaped
	id, file string
}

// ends has the values of a state, as far as they may be either end of a link.
type ends struct {
	referrers map[column][]referrer
	// names has, for each column that identifies records, the source of each ID or file name.
	names map[column]map[string]string
}

func (e ends) name(c column, name, source string) {
	if e.names[c] == nil {
		e.names[c] = map[string]string{}
	}
	e.names[c][name] = source
}

// sourceOf returns "" if a value refers to nothing in a column.
func (e ends) sourceOf(r referrer, to column) string {
	if to == anyFile {
		return e.names[to][r.file]
	}
	return e.names[to][r.id]
}

// endsIn leaves out the calls, which rightly mention what is gone.
func (f *Form) endsIn(listing Listing) ends {
	e := ends{referrers: map[column][]referrer{}, names: map[column]map[string]string{}}
	leftOut := map[column]bool{}
	for _, r := range listing.Records {
		record := f.canonical(r, leftOut)
		switch {
		case record == nil, r.Kind == state.Call, r.Kind == state.Answer:
		case r.Kind == state.File:
			e.name(anyFile, path.Base(r.Get(state.KeyField)), record.source)
		default:
			f.decoder(r).record(r).each(func(field, text string) {
				if c := (column{record.source, field}); !leftOut[c] && !isZero(text) {
					e.add(f, record, c, text)
				}
			})
		}
	}
	return e
}

func (e ends) add(f *Form, record *shaped, c column, text string) {
	id := text // that of a prior state is the same in every run, and so has no mark
	if _, words := f.value(c, text); len(words) == 1 && words[0].mark == anID {
		id = words[0].id
	}
	if c.ownership() >= 0 {
		e.name(c, id, record.source)
	} else {
		e.referrers[c] = append(e.referrers[c], referrer{record, id, path.Base(text)})
	}
}

func (e ends) dangling(k Link) []referrer {
	return slices.DeleteFunc(slices.Clone(e.referrers[k.from]), func(r referrer) bool { return e.sourceOf(r, k.to) != "" })
}

// Links returns those of some references.
func (f *Form) Links(references ...Listing) []Link {
	var all []ends
	found := map[[2]column]Link{}
	for _, listing := range references {
		e := f.endsIn(listing)
		all = append(all, e)
		for from, referrers := range e.referrers {
			for to := range e.names {
				if target := e.sourceOf(referrers[0], to); target != "" && (to == anyFile || f.shareIDs(from, to)) {
					found[[2]column{from, to}] = Link{from, to, target}
				}
			}
		}
	}
	return slices.DeleteFunc(slices.Collect(maps.Values(found)), func(k Link) bool {
		return slices.ContainsFunc(all, func(e ends) bool { return len(e.dangling(k)) > 0 })
	})
}

// shareIDs reports whether two columns do so in every run. Two sequences may count alike by chance.
func (f *Form) shareIDs(a, b column) bool {
	domains := map[column][]*slot{}
	for at, s := range f.slots {
		if s.domain != nil {
			domains[at.column] = append(domains[at.column], s.domain)
		}
	}
	return slices.ContainsFunc(domains[a], func(domain *slot) bool { return slices.Contains(domains[b], domain) })
}

// Dangling returns the links of some references that lead nowhere in another state. A record that
// no reference has may say that it is incomplete, so it does not count. One that the first
// reference lacks, and whose target is no file, may be the log of a try. It counts as an extra one.
func (f *Form) Dangling(got Listing, references ...Listing) Outcome {
	var snapshots []*Snapshot
	for _, listing := range references {
		snapshots = append(snapshots, f.Apply(listing))
	}
	isUsual := func(r referrer) bool {
		return slices.ContainsFunc(snapshots, func(s *Snapshot) bool { return s.count(r.record.text) > 0 })
	}
	var all []Difference
	own, now := f.endsIn(got), f.Apply(got)
	for _, k := range f.Links(references...) {
		dangling := own.dangling(k)
		i := slices.IndexFunc(dangling, isUsual)
		if i < 0 {
			continue
		}
		target := k.to.String()
		if k.to == anyFile {
			target = "any file"
		}
		record := dangling[i].record
		found := change{column: k.from, kind: DoesNotMatch, details: []string{target}, isLink: true}
		r := Record{Noun: record.kind, Was: record.sum(), Is: record.sum()}
		if k.to != anyFile && now.count(record.text) > snapshots[0].count(record.text) {
			r.Was = 0
		}
		d := changeOf(r, found)
		all = append(all, d.Because("what it refers to does not exist, as it does before and after the whole step"))
	}
	return Of(all...)
}
