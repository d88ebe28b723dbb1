package outcome

// Comparing a run in which two versions of an application have shared the work. Where the versions
// differ, that is intended, and the run may have any mixture of them.

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// Common is the part of a state on which some references agree: the fields that have the same
// values in all, and the range of each source's number of records.
type Common struct {
	form *Form
	// strict leaves out fewer fields: it keeps those that both versions have, with other values in
	// some records.
	strict *Form
	// altered has the stores' sources to which the versions write different records. A run may have
	// those of both, as when each version seeds its own settings.
	altered set
	// differing names what is left out.
	differing []string
}

// census counts the records of each source, and the values of each column.
type census struct {
	records map[string]int
	values  map[column]map[string]int
	kinds   map[string]state.Kind
}

func censusOf(s *Snapshot) census {
	c := census{map[string]int{}, map[column]map[string]int{}, map[string]state.Kind{}}
	for _, class := range s.classes {
		c.records[class.source] += class.count
		c.kinds[class.source] = class.kind
		c.add(class, class.thing)
	}
	return c
}

func (c census) add(of *class, t *thing) {
	count := func(path, text string) {
		at := column{of.source, path}
		if c.values[at] == nil {
			c.values[at] = map[string]int{}
		}
		c.values[at][text] += of.count
	}
	for path, text := range t.fields {
		count(path, text)
	}
	for path, items := range t.lists {
		count(path, strconv.Itoa(len(items)))
		for _, item := range items {
			c.add(of, item)
		}
	}
}

// CommonTo takes at least one reference. It also leaves out some fields; see [Common.Fields].
func (f *Form) CommonTo(fields []string, references ...Listing) *Common {
	form := *f
	form.uncommon = set{}
	form.known = maps.Clone(f.known)
	for _, name := range fields {
		form.uncommon[name] = true
	}
	strict := form
	strict.uncommon = maps.Clone(form.uncommon)
	c := &Common{form: &form, strict: &strict, altered: set{}}
	c.forget()
	first := censusOf(form.Apply(references[0]))
	var others []census
	for _, other := range references[1:] {
		others = append(others, censusOf(form.Apply(other)))
	}
	for _, other := range others {
		c.leaveOut(first, other)
	}
	c.forget()
	for _, other := range references[1:] { // a time or a reference may have another meaning
		for _, change := range form.changesBetween(form.Apply(references[0]), form.Apply(other)) {
			if change.path != "" && (change.isOfMark || change.isOrder) {
				form.uncommon[change.column.String()] = true
				strict.uncommon[change.column.String()] = true
				c.differing = append(c.differing, change.column.String())
			}
		}
	}
	c.forget()
	return c
}

func (c *Common) leaveOut(a, b census) {
	for _, at := range slices.Concat(slices.Collect(maps.Keys(a.values)), slices.Collect(maps.Keys(b.values))) {
		if maps.Equal(a.values[at], b.values[at]) {
			continue
		}
		name := at.String()
		c.form.uncommon[name] = true
		if a.values[at] == nil || b.values[at] == nil {
			c.strict.uncommon[name] = true
		}
		isResized := a.records[at.source] != b.records[at.source]
		if isResized {
			name = at.source
		}
		kind := cmp.Or(a.kinds[at.source], b.kinds[at.source])
		isSent := kind == state.Call || kind == state.Message
		if !isSent && (isResized || (a.values[at] != nil && b.values[at] != nil)) {
			c.altered[at.source] = true
		}
		c.differing = append(c.differing, name)
	}
}

// forget drops the canonical records that may have a field which is now left out.
func (c *Common) forget() {
	isAffected := map[string]bool{}
	maps.DeleteFunc(c.form.known, func(_ string, record *shaped) bool {
		if record == nil {
			return false
		}
		if _, ok := isAffected[record.source]; !ok {
			isAffected[record.source] = slices.ContainsFunc(c.Fields(), func(name string) bool { return strings.HasPrefix(name, record.source) })
		}
		return isAffected[record.source]
	})
}

// Fields lists all that are left out.
func (c *Common) Fields() []string { return slices.Sorted(maps.Keys(c.form.uncommon)) }

// Differing names the sources and the fields whose values are not compared.
func (c *Common) Differing() []string {
	return slices.Compact(slices.Sorted(slices.Values(c.differing)))
}

// Compare returns how a run differs from every mixture of its references. before is the state that
// the workload of the first reference began with.
func (c *Common) Compare(before Listing, wants []Listing, got Listing) Outcome {
	all := c.inCommonFields(c.form.Apply(before), c.form.applyAll(wants), c.form.Apply(got))
	if len(c.altered) == 0 {
		return all
	}
	told := all.Subjects()
	for _, d := range c.inCommonRecords(c.strict.Apply(before), c.strict.applyAll(wants), c.strict.Apply(got)) {
		if !slices.Contains(told, d.Source) {
			all = append(all, d)
		}
	}
	return Of(all...)
}

func (f *Form) applyAll(listings []Listing) (all []*Snapshot) {
	for _, listing := range listings {
		all = append(all, f.Apply(listing))
	}
	return all
}

// inCommonRecords looks at the altered sources. A run must have each record that all references
// have, and no more records than they have between them. In a source to which the workload adds
// nothing, only the records that it changes count, since an upgrade may log other migrations than a
// first start does.
func (c *Common) inCommonRecords(before *Snapshot, wants []*Snapshot, got *Snapshot) Outcome {
	union := *wants[0]
	union.classes = map[string]*class{}
	isLost := map[uint64]bool{}
	began, usual := censusOf(before).records, censusOf(wants[0]).records
	for _, want := range wants {
		for text, class := range want.classes {
			if class.count > union.count(text) {
				union.classes[text] = class
			}
			isLacked := !slices.ContainsFunc(wants, func(other *Snapshot) bool { return other.count(text) <= got.count(text) })
			isLost[class.sum()] = isLacked && (usual[class.source] > began[class.source] || before.count(text) == 0)
		}
	}
	most, size := censusOf(&union).records, censusOf(got).records
	extra := slices.DeleteFunc(c.strict.Compare(before, &union, got), func(d Difference) bool {
		return usual[d.Source] <= began[d.Source] || size[d.Source] <= most[d.Source] || !slices.ContainsFunc(d.Records, Record.IsExtra)
	})
	lost := slices.DeleteFunc(c.strict.Compare(before, wants[0], got), func(d Difference) bool {
		return !slices.ContainsFunc(d.Records, func(r Record) bool { return isLost[r.Was] })
	})
	return slices.DeleteFunc(append(extra, lost...), func(d Difference) bool {
		return !c.altered[d.Source] || d.Records[0].Noun == state.Definition
	})
}

// inCommonFields returns, for each source, the difference from the reference that is nearest in it.
func (c *Common) inCommonFields(before *Snapshot, wants []*Snapshot, got *Snapshot) Outcome {
	var outcomes []Outcome
	var sizes []map[string]int
	for _, want := range wants {
		outcomes = append(outcomes, c.form.Compare(before, want, got))
		sizes = append(sizes, censusOf(want).records)
	}
	size := censusOf(got).records
	var all []Difference
	for _, d := range outcomes[0] {
		var counts []int
		var bySource []Outcome
		for i, o := range outcomes {
			counts = append(counts, sizes[i][d.Source])
			bySource = append(bySource, slices.DeleteFunc(slices.Clone(o), func(other Difference) bool { return other.Source != d.Source }))
		}
		fewest, most := slices.Min(counts), slices.Max(counts)
		switch count := size[d.Source]; {
		case count > most && c.altered[d.Source]:
		case fewest == most:
			all = append(all, slices.MinFunc(bySource, nearer)...)
		case count < fewest:
			all = append(all, bySource[slices.Index(counts, fewest)]...)
		case count > most:
			all = append(all, bySource[slices.Index(counts, most)]...)
		}
	}
	return Of(all...)
}

// Novel returns the fields that the references write differently, and in which a run has a value
// that none of some states has.
func (c *Common) Novel(states []Listing, got Listing) (all Outcome) {
	var known []census
	for _, s := range c.strict.applyAll(states) {
		known = append(known, censusOf(s))
	}
	for at, values := range censusOf(c.strict.Apply(got)).values {
		if !c.form.uncommon[at.String()] {
			continue
		}
		for _, text := range slices.Sorted(maps.Keys(values)) {
			if slices.ContainsFunc(known, func(other census) bool { return other.values[at][text] > 0 }) {
				continue
			}
			d := changeOf(Record{}, change{column: at, kind: OtherValue})
			all = append(all, d.Because("neither version leaves that value, nor does a deploy just before or after the step"))
			break
		}
	}
	return Of(all...)
}

func nearer(a, b Outcome) int {
	if len(a) != len(b) {
		return len(a) - len(b)
	}
	return strings.Compare(a.Line(), b.Line())
}

// Upgrade has the state before a new version starts, and once it has had the time to migrate.
type Upgrade struct{ Before, After Listing }

// TolerateMigrated marks each extra record of an outcome that an upgrade has added. No reference
// can have it, since each version alone migrates a store without the workload's records. A second
// copy of a record is still harm.
func (c *Common) TolerateMigrated(o Outcome, upgrades []Upgrade) {
	if !slices.ContainsFunc(o, func(d Difference) bool { return d.Kind == HasAnother }) {
		return
	}
	added := map[uint64]bool{}
	for _, u := range upgrades {
		for _, form := range []*Form{c.form, c.strict} {
			for _, d := range form.Compare(nil, form.Apply(u.Before), form.Apply(u.After)) {
				for _, r := range d.Records {
					added[r.Is] = added[r.Is] || r.IsExtra()
				}
			}
		}
	}
	isOther := func(r Record) bool {
		isStored := r.Noun == state.Row || r.Noun == state.Document || r.Noun == state.Element
		return !isStored || !r.IsExtra() || !added[r.Is]
	}
	for i, d := range o {
		if d.Kind == HasAnother && !slices.ContainsFunc(d.Records, isOther) {
			o[i].Tolerated = "the migration of existing data adds records to"
		}
	}
}
