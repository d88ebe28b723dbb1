package postgres

// What this server refuses, although that of a deployment may not.

import (
	"regexp"
	"slices"
	"strings"
)

// refusals implements backend.Refuser.
type refusals struct {
	texts []string
	// declinedTLS counts the requests for TLS that no login has followed, since a client may go on
	// without it.
	declinedTLS int
	ownSessions []uint32 // the IDs of the test's own
}

// limits has the errors that follow from the server's settings or its installation.
var limits = []struct {
	answer *regexp.Regexp
	advice string
}{
	{regexp.MustCompile(`^55000 prepared transactions are disabled`), "two-phase commit is turned off"},
	{regexp.MustCompile(`^55000 .*wal_level`), "there is no replication"},
	{regexp.MustCompile(`^(0A000 extension .* is not available|58P01 could not open extension control file)`), "install it on this machine"},
	{regexp.MustCompile(`^(42704 collation .* does not exist|42809 invalid (LC_\w+ )?locale name)`), "install that locale on this machine"},
	{regexp.MustCompile(`^22023 new (collation|LC_CTYPE) .* is incompatible`), "template1 has the C locale, so add TEMPLATE template0"},
}

// noteError takes a reply's code and message, or "". main is the database of the schema.
func (r *refusals) noteError(text, main string) {
	if text == "" {
		return
	}
	if strings.HasPrefix(text, "55006") && strings.Contains(text, quote(main)) {
		r.add("the test keeps a connection to the database " + main + ", so a run cannot drop, rename or copy it: " +
			"create another for that in simpostgres.Options.Setup")
	}
	for _, limit := range limits {
		if limit.answer.MatchString(text) {
			r.add("PostgreSQL has answered `" + text + "`: " + limit.advice)
		}
	}
}

func (r *refusals) noteLogin(session uint32) {
	if !r.isOwn(session) {
		r.declinedTLS = max(0, r.declinedTLS-1)
	}
}

func (r *refusals) isOwn(session uint32) bool { return slices.Contains(r.ownSessions, session) }

func (r *refusals) add(text string) {
	if !slices.Contains(r.texts, text) {
		r.texts = append(r.texts, text)
	}
}

func (r *refusals) Refusals() []string {
	if r.declinedTLS > 0 {
		return append([]string{"PostgreSQL has declined a client's request for TLS: connect with sslmode=disable"}, r.texts...)
	}
	return r.texts
}
