package outcome

// How a run differs from its reference, as the user reads it.

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/internal/core/text/clip"
)

// Class orders differences, the likeliest harm first.
type Class int

// The classes.
const (
	// Failed is the error of a flow, from which the other differences usually follow.
	Failed Class = iota
	Missing
	Doubled
	Unsettled
	Changed
)

// Difference is one way in which a run has ended otherwise than its reference.
type Difference struct {
	Kind  Kind
	Class Class
	// Subject is the source, the field, the request or the program that it is about.
	Subject string
	// Source is that of the records, or "" if no record shows the difference. IsCall says that the
	// records are calls to an outside host.
	Source string
	IsCall bool
	// Line is its clause, as [Kind.Of] has printed it. Diff has the values, which may vary with the
	// fault.
	Line string
	Diff []string
	// Brief, if set, stands for Line in a headline that would be too long.
	Brief string
	// Records has those that differ.
	Records []Record
	// Tolerated, if set, says why the difference needs no approval. It stays in its outcome, since
	// an approval that names it with others applies only to a run that has them all.
	Tolerated string `json:",omitempty"`
	// Anomaly is set if the overlap of two requests has caused the difference.
	Anomaly Anomaly `json:",omitempty"`
	// HasWork says that a second success stands for differences in the work too.
	HasWork bool `json:",omitempty"`
	// StandsFor has the result of Names for those differences.
	StandsFor []string `json:",omitempty"`
	// HasFreshKey says that a repeated call has had another idempotency key than the first.
	HasFreshKey bool `json:",omitempty"`
	// OfStep names the step that has left a key, if the states between the steps show that.
	OfStep string `json:",omitempty"`
	// IsOfHang says that the run has a request that never gets an answer. Diff says why.
	IsOfHang bool `json:",omitempty"`
}

// Uncompared is Difference.Tolerated for a value that may be right or wrong. The test then passes
// only in part, unless the user has ignored its Names, or its Source if it has no records.
const Uncompared = "a fault or a delay may be a good reason for its other value"

// Record is one that differs.
type Record struct {
	Noun state.Kind
	// Was and Is identify it in the reference and in the run. Was is 0 if the record is extra, and
	// Is if it is missing. Both are 0 if only a time, an ID or an order differs.
	Was, Is uint64
	// Fields are those that differ, unless the record is missing or extra.
	Fields []string
	// Clause describes those fields. It leaves out the times that go with a change of status.
	Clause string
	// Changes has the kind of difference of each field. HasLink says that one of them is an ID.
	Changes []Kind `json:",omitempty"`
	HasLink bool   `json:",omitempty"`
	// IsOfTimes says that each of those fields has a time on both sides.
	IsOfTimes bool `json:",omitempty"`
	// IsTally says that those fields, apart from times, are numbers that are higher by one.
	IsTally bool `json:",omitempty"`
	// Tries is the number of further tries that could explain those fields, if each try raises a
	// count by one, and may fill in what the reference leaves blank. It is 0 if none could.
	Tries float64 `json:",omitempty"`
	// HasRisen says that one of them is higher than a number other than 0.
	HasRisen bool `json:",omitempty"`
	// IsMarked says that one of them has got a time, another word or the other value of a flag.
	IsMarked bool `json:",omitempty"`
	// IsShorter says that one of them has a lower number, or only the start of its text.
	IsShorter bool `json:",omitempty"`
	// Expires says that the record has a TTL.
	Expires bool `json:",omitempty"`
	// Words are those of a record that is missing or extra, such as `status "failed"`.
	Words []string
	// ByField has each of Fields on its own.
	ByField []FieldChange `json:"-"`
}

// FieldChange is the difference of one field. RisesByOne says that its number is the next after
// that of the reference.
type FieldChange struct {
	Difference
	RisesByOne bool
}

// IsMissing reports whether only the reference has the record.
func (r Record) IsMissing() bool { return r.Was != 0 && r.Is == 0 }

// IsExtra reports whether the run has the record more often than the reference.
func (r Record) IsExtra() bool { return r.Was == 0 && r.Is != 0 }

// IsTally reports whether a difference is only a count that is higher by one.
func (d Difference) IsTally() bool {
	return len(d.Records) > 0 && !slices.ContainsFunc(d.Records, func(r Record) bool { return !r.IsTally })
}

// Names lists the fields that a difference is about, or its source if whole records differ.
func (d Difference) Names() []string {
	names := slices.Clone(d.StandsFor)
	for _, r := range d.Records {
		if len(r.Fields) == 0 {
			names = withOnce(names, d.Source)
		}
		for _, path := range r.Fields {
			names = withOnce(names, strings.TrimSuffix(column{d.Source, path}.String(), anyItems))
		}
	}
	return names
}

// Outcome is all differences of a run, in order. It is empty for the reference itself.
type Outcome []Difference

// Because returns the difference with one more line that explains it.
func (d Difference) Because(why string) Difference {
	d.Diff = append(slices.Clip(d.Diff), "  "+why)
	return d
}

// Of puts differences in order, each once.
func Of(all ...Difference) Outcome {
	slices.SortFunc(all, func(a, b Difference) int {
		return cmp.Or(cmp.Compare(a.Class, b.Class), strings.Compare(a.Line, b.Line), slices.Compare(a.Diff, b.Diff))
	})
	var o Outcome
	for _, d := range all {
		if last := len(o) - 1; last >= 0 && o[last].Line == d.Line {
			o[last].Records = append(o[last].Records, d.Records...)
			continue
		}
		d.Records = slices.Clip(d.Records)
		o = append(o, d)
	}
	return o
}

// Clauses has the Line of each difference.
func (o Outcome) Clauses() (lines []string) {
	for _, d := range o {
		lines = append(lines, d.Line)
	}
	return lines
}

// Subjects lists what the differences are about: their sources, if they have any.
func (o Outcome) Subjects() (names []string) {
	for _, d := range o {
		names = append(names, cmp.Or(d.Source, d.Subject))
	}
	return names
}

// Line identifies the outcome, as the file of approved ones has it.
func (o Outcome) Line() string { return strings.Join(o.Clauses(), "; ") }

const maxHeadline, maxDiffLines = 160, 8

// Headline is Line, with as many clauses as fit into 160 characters.
func (o Outcome) Headline() string {
	line, _ := o.headline()
	return line
}

// headline also returns how many clauses it has.
func (o Outcome) headline() (line string, kept int) {
	fits := func() bool { return utf8.RuneCountInString(line) <= maxHeadline }
	if line = o.Line(); fits() {
		return line, len(o)
	}
	var clauses []string
	for _, d := range o {
		clauses = append(clauses, cmp.Or(d.Brief, d.Line))
	}
	line = strings.Join(clauses, "; ")
	for kept = len(o); kept > 1 && !fits(); {
		kept--
		line = fmt.Sprintf("%s; and %d more", strings.Join(clauses[:kept], "; "), len(o)-kept)
	}
	return clip.To(line, maxHeadline-1), kept
}

// Diff has the clauses that the headline leaves out, and the first values that differ: those of the
// reference behind "-", and the run's behind "+".
func (o Outcome) Diff() []string {
	_, kept := o.headline()
	var clauses, values []string
	for i, d := range o {
		if i >= kept {
			clauses = append(clauses, "and "+clip.To(d.Line, maxHeadline))
		}
		values = append(values, d.Diff...)
	}
	return append(firstLines(clauses), firstLines(values)...)
}

func firstLines(lines []string) []string {
	if len(lines) > maxDiffLines {
		return append(lines[:maxDiffLines], "…")
	}
	return lines
}

// Worse orders outcomes: a missing or repeated call shows outside the application, so it comes
// before any record.
func Worse(a, b Outcome) int {
	urgency := func(o Outcome) Class {
		if i := slices.IndexFunc(o, func(d Difference) bool { return d.IsCall && d.Class <= Doubled }); i >= 0 {
			return o[i].Class - Changed
		}
		return o[0].Class
	}
	return cmp.Or(cmp.Compare(urgency(a), urgency(b)), len(a)-len(b))
}
