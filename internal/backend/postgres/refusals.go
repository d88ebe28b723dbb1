package postgres

// What this server refuses, although that of a deployment may not.

import (
	"regexp"
	"slices"
)

// refusals implements backend.Config.Refusals.
type refusals struct {
	texts []string
	// A client may go on without TLS, so that counts only if no process has tried to log in.
	hasDeclinedTLS, hasLogin bool
	ownSessions              []uint32 // the IDs of the test's own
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

// noteError takes a reply's code and message, or "".
func (r *refusals) noteError(text string) {
	if text == "" {
		return
	}
	for _, limit := range limits {
		if limit.answer.MatchString(text) {
			r.add("PostgreSQL has answered `" + text + "`: " + limit.advice)
		}
	}
}

func (r *refusals) noteLogin(session uint32) {
	r.hasLogin = r.hasLogin || !slices.Contains(r.ownSessions, session)
}

func (r *refusals) add(text string) {
	if !slices.Contains(r.texts, text) {
		r.texts = append(r.texts, text)
	}
}

func (r *refusals) list() []string {
	if r.hasDeclinedTLS && !r.hasLogin {
		return append([]string{"PostgreSQL has declined a client's request for TLS: connect with sslmode=disable"}, r.texts...)
	}
	return r.texts
}
