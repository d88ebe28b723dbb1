package outcome

// Where a difference comes from. A known line names a bug by that, so the words have no source
// line, no function, no column and no value.

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// Shape says what has become of a step's work.
type Shape int

// The shapes.
const (
	// Stops has made only some of its writes to one store. Effect is the first that it has lost.
	Stops Shape = iota + 1
	// Loses has lost Effect, and perhaps what would have followed it.
	Loses
	// StopsWithExtra and LeavesExtra are those two, if Effect has records too many and lacks none.
	StopsWithExtra
	LeavesExtra
	// NeverExpires has left the key Effect without the expiry that it usually has.
	NeverExpires
	// MeetsVersion differs in Effect because of a deploy.
	MeetsVersion
	// Races differs in Effect because Rival has overlapped the step.
	Races
	// Duplicates has had Effect more than once.
	Duplicates
	// Resent differs in Effect merely because the client has sent the step again.
	Resent
	// Overlaps differs in Effect because some request has overlapped the step, in a minor way.
	Overlaps
	// Truncates has stored a part of its body in Effect, as if that were complete.
	Truncates
	// Reorders differs in Effect because the requests have come in another order.
	Reorders
	// Alters has left other values in Effect.
	Alters
	// Unrecorded is a difference that no record shows, such as a refusal. Effect is its clause.
	Unrecorded
	// Delayed differs in Effect merely because the requests have come late. Its Step is ADelay.
	Delayed
	// Unsynced has lost some of the file Effect in a power loss after the step.
	Unsynced
	// Affects is the plain fact that an accepted step differs in Effect. It takes the place of a
	// shape that the journal does not bear out.
	Affects
)

// RacesWith stands between the two steps in the name of a race.
const RacesWith = " races with "

// AVariant is the rival that has other values than its step, but the same login.
const AVariant = "a variant of itself"

// ARetryOf and ARetryOfCompleted come before the refusal of a step, if an earlier try has led to
// it.
const ARetryOf, ARetryOfCompleted = "a retry of ", "a retry of the completed "

// AWriteTo may come before the effects in a name, and does not change what that name covers.
const AWriteTo = "a write to "

// ASuccess is the effect of a step that is accepted twice.
const ASuccess = "a success"

// TheAnswer is the effect of a difference that no record shows.
const TheAnswer = "the answer"

// TheStart is the step of the work that comes before the first request.
const TheStart = "the start"

// ADelay stands in place of the step for harm that late requests do without any fault.
const ADelay = "a delay"

// Origin is the step whose work has gone wrong, and the effect that was lost, repeated or
// overtaken.
type Origin struct {
	Shape Shape
	// Step is the route of a request, or stands for work that no request has asked for.
	Step string
	// Worker is the program that does the work in the background, or "" if the answer waits for it.
	Worker string
	Rival  string
	Effect string
}

// subject returns the start of the name, which the effect follows.
func (o Origin) subject() string {
	who := o.Step
	if o.Worker != "" {
		who += " in " + o.Worker
	}
	switch o.Shape {
	case Stops:
		return who + " stops halfway and loses "
	case Loses:
		return who + " loses "
	case StopsWithExtra:
		return who + " stops halfway and leaves extra "
	case LeavesExtra:
		return who + " leaves extra "
	case NeverExpires:
		return who + " sets no expiry on "
	case MeetsVersion:
		return who + " meets the other version at "
	case Races:
		return who + RacesWith + o.Rival + " on "
	case Duplicates:
		return who + " repeats "
	case Resent:
		return "a repeat of " + who + " affects "
	case Overlaps:
		return "an overlap of " + who + " affects "
	case Truncates:
		return who + " stores a part of its body in "
	case Reorders:
		return "another order of " + who + " affects "
	case Alters:
		return who + " changes "
	case Affects:
		return who + " is accepted and affects "
	case Delayed:
		return who + " of the requests affects "
	case Unsynced:
		return "a power loss after " + who + " affects "
	}
	return ""
}

// originName matches the words of subject, and captures the effects after them.
var originName = regexp.MustCompile(`^(.+? (?:stops halfway and loses|loses|leaves extra|sets no expiry on|stores a part of its body in|meets the other version at|races with .+? on|repeats|affects|changes) )(.+)$`)

// Name identifies the origin in a known line.
func (o Origin) Name() string { return o.subject() + o.Effect }

// NameOf returns one text for several origins. Those that differ only in their effect share the
// rest of their words.
func NameOf(origins []Origin) string {
	var subjects, names []string
	for _, o := range origins {
		if i := slices.Index(subjects, o.subject()); i >= 0 && o.Shape != Unrecorded {
			names[i] += ", " + o.Effect
			continue
		}
		subjects = append(subjects, o.subject())
		names = append(names, o.Name())
	}
	return strings.Join(names, "; ")
}

// parseOrigins is the inverse of NameOf for the text between two semicolons. It returns nil if that
// names no origin.
func parseOrigins(text string) (names []string) {
	if parseKind(text) != 0 {
		return []string{text}
	}
	match := originName.FindStringSubmatch(text)
	if match == nil {
		return nil
	}
	for effect := range strings.SplitSeq(strings.TrimPrefix(match[2], AWriteTo), ", ") {
		names = append(names, match[1]+effect)
	}
	return names
}

// ParseName is the inverse of NameOf, and returns the name of each origin. It also takes a whole
// known line, which may have the clauses of a harm instead.
func ParseName(text string) (names []string, err error) {
	text = strings.TrimPrefix(strings.TrimSpace(text), Know+" ")
	text, _, _ = strings.Cut(text, when)
	text, _, _ = strings.Cut(text, " in: ")
	text, _, _ = strings.Cut(text, ifItRaces) // of a headline
	for part := range strings.SplitSeq(text, "; ") {
		some := parseOrigins(part)
		if some == nil {
			return nil, fmt.Errorf("%q is not the name of a finding, such as %q", part, "POST /pay loses receipts")
		}
		names = append(names, some...)
	}
	return names, nil
}

// Knows reports whether a known line has a result of ParseName.
func (a *Approvals) Knows(name string) bool { return a.names(Known, name) }

// Approves reports whether an approval has a clause, for any step or cause.
func (a *Approvals) Approves(clause string) bool { return a.names(Approved, clause) }

func (a *Approvals) names(status Status, clause string) bool {
	return slices.ContainsFunc(a.rules, func(r *rule) bool { return r.status == status && slices.Contains(r.clauses, keyOf(clause)) })
}

// Place is the same for the origins that one fix usually removes. Each outside call needs a key of
// its own, whereas one transaction covers all the records of a piece of work.
func (o Origin) Place() Origin {
	switch o.Shape {
	case Stops, MeetsVersion, Races, Resent, Overlaps, Truncates, Reorders, Delayed, Unsynced, Affects:
		o.Effect = ""
	case StopsWithExtra:
		o.Shape = Stops
		o.Effect = ""
	case Duplicates:
		if state.HostOf(o.Effect) == "" {
			o.Effect = ""
		}
	}
	return o
}
