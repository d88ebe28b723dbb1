package outcome

// Why a run has ended otherwise, in the words of the file of approved outcomes.

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/plan/injection"
)

// Cause is the reason for an outcome. In an approval, a zero field stands for any.
type Cause struct {
	Kind injection.Cause
	// Peer is the other end of a call. In a rollout it is the way of deploying.
	Peer string
}

// NoFault is the cause of what a repeat, a rival or a second replica leads to.
var NoFault = Cause{Kind: injection.NoFault}

// The ways of deploying. A line that names only "rollout" covers them all.
var (
	RolloutAtOnce     = Cause{injection.Rollout, "at once"}
	RolloutSideBySide = Cause{injection.Rollout, "side by side"}
	Rollback          = Cause{Kind: injection.Rollback}
)

// RolloutFirstOf is the way of deploying that replaces one program before the others.
func RolloutFirstOf(program string) Cause {
	return Cause{injection.Rollout, "of " + program + " first"}
}

var wayOfRollout = regexp.MustCompile(`(?i)^rollout (at once|side by side|of \S+ first)$`)

// causeWords has the name of each kind, and the word before its peer if it has one.
var causeWords = []struct {
	kind         injection.Cause
	name, before string
}{
	{injection.NoFault, "no fault", ""},
	{injection.Rollout, "rollout", ""},
	{injection.Rollback, "rollback", ""},
	{injection.Shutdown, "shutdown", ""},
	{injection.SlowCall, "slow call", "to"},
	{injection.FailedCall, "failed call", "to"},
	{injection.UnknownResult, "unknown result", "of"},
	{injection.Outage, "outage", "of"},
	{injection.LostNotification, "lost notification", ""},
	{injection.ClockSkew, "clock skew", ""},
	{injection.Crash, "crash", ""},
}

// CauseOf keeps the peer only for a kind that is about a call.
func CauseOf(kind injection.Cause, peer string) Cause {
	for _, words := range causeWords {
		if words.kind == kind && words.before != "" {
			return Cause{kind, peer}
		}
	}
	return Cause{Kind: kind}
}

func (c Cause) String() string {
	for _, words := range causeWords {
		switch {
		case words.kind != c.Kind:
		case c.Peer == "":
			return words.name
		case c.Kind == injection.Rollout:
			return words.name + " " + c.Peer
		default:
			return words.name + " " + words.before + " " + c.Peer
		}
	}
	return ""
}

// Compare puts the more ordinary cause first.
func (c Cause) Compare(other Cause) int {
	return cmp.Or(cmp.Compare(c.Kind, other.Kind), strings.Compare(c.Peer, other.Peer))
}

// covers takes an outage for a failed call too: harm that is acceptable after one failed call is
// so after many.
func (c Cause) covers(other Cause) bool {
	isOfKind := cmp.Or(c.Kind, other.Kind) == other.Kind || (c.Kind == injection.FailedCall && other.Kind == injection.Outage)
	return isOfKind && strings.EqualFold(cmp.Or(c.Peer, other.Peer), other.Peer)
}

// IsDeploy reports whether the cause is a change of version.
func (c Cause) IsDeploy() bool { return c.Kind == injection.Rollout || c.Kind == injection.Rollback }

// IsFailureOfCall reports whether a caller has got an error.
func (c Cause) IsFailureOfCall() bool {
	return c.Kind == injection.FailedCall || c.Kind == injection.UnknownResult || c.Kind == injection.Outage
}

// isAsRareAs does not compare a deploy with a fault.
func (c Cause) isAsRareAs(other Cause) bool {
	return c.Kind >= other.Kind && c.IsDeploy() == other.IsDeploy()
}

func namesOf(causes []Cause) (names []string) {
	for _, cause := range causes {
		names = append(names, cause.String())
	}
	return names
}

func parseCause(text string) (Cause, error) {
	text = strings.TrimSpace(text)
	if match := wayOfRollout.FindStringSubmatch(text); match != nil {
		return Cause{injection.Rollout, match[1]}, nil
	}
	var names []string
	for _, words := range causeWords {
		if strings.EqualFold(text, words.name) {
			return Cause{Kind: words.kind}, nil
		}
		start, peer := text, ""
		if i := strings.LastIndexByte(text, ' '); i >= 0 {
			start, peer = text[:i], text[i+1:]
		}
		if words.before != "" && strings.EqualFold(start, words.name+" "+words.before) {
			return Cause{words.kind, peer}, nil
		}
		example := Cause{Kind: words.kind}
		if words.before != "" {
			example.Peer = "PEER"
		}
		names = append(names, example.String())
	}
	names = append(names, namesOf([]Cause{RolloutAtOnce, RolloutFirstOf("PROGRAM"), RolloutSideBySide})...)
	return Cause{}, fmt.Errorf("%.60q is no cause; the causes are: %s", text, strings.Join(names, ", "))
}
