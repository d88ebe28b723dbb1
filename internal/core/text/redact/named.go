package redact

// Secrets that a name or a prefix gives away: a variable, a flag, a header, a field of JSON or the
// key of a well-known provider. The patterns are narrow, because plans and commands pass through
// Text too, and must stay usable.

import (
	"regexp"
	"strings"
)

var (
	secretName = regexp.MustCompile(`(?i)passw|passphrase|secret|token|credential|authorization|cookie|` +
		`(api|access|private|signing|license)[_-]?key|(^|[_-])(pass|auth|dsn)$|[_-](key|pwd)$`)
	// locationName matches a name that says where a secret is, as TOKEN_FILE does.
	locationName = regexp.MustCompile(`(?i)[_-](file|path|dir|sock|env|header|url|uri)$`)
)

// IsSecretName reports whether a variable, a flag, a header or a field is named like a secret.
func IsSecretName(name string) bool {
	return secretName.MatchString(name) && !locationName.MatchString(name) &&
		!strings.Contains(strings.ToLower(name), "idempotency")
}

// word is a value in a shell command, with or without quotes.
const word = `('[^']*'|"(?:[^"\\]|\\.)*"|(?:[^\s"';&|\\]|\\.)+)`

// namedValues match a name in their first group, and its value in the second. Each is tried only on
// a text that has its hint.
var namedValues = []struct {
	hint    string
	pattern *regexp.Regexp
}{
	{"=", regexp.MustCompile(`\b([A-Z][A-Z0-9_]*)=` + word)},
	{"-", regexp.MustCompile(`(?:^|[\s"'])--?([a-zA-Z][\w-]*)=` + word)},
	{"-", regexp.MustCompile(`(?:^|[\s"'])--?([a-zA-Z][\w-]*) +('[^']*'|"[^"]*"|[^\s"';&|-][^\s"';&|]*)`)},
	{`":`, regexp.MustCompile(`"([\w-]+)": ?("(?:[^"\\]|\\.)*")`)},
	{": ", regexp.MustCompile(`(?i)\b(authorization|x-[\w-]+): (?:(?:bearer|basic|token) )?([^\s"',]+)`)},
}

// providerKey matches the keys of Stripe, GitHub, Slack, AWS and SendGrid, and a JSON Web Token.
var providerKey = regexp.MustCompile(`\b(?:[sr]k_(?:live|test)_\w{8,}|whsec_\w{8,}|gh[pousr]_\w{20,}|github_pat_\w{20,}|` +
	`xox[abprs]-[\w-]{10,}|AKIA[A-Z0-9]{16}|SG\.[\w-]{16,}\.[\w-]{16,}|eyJ[\w-]{8,}\.eyJ[\w-]{8,}\.[\w-]+)`)

// replaceNamed replaces each secret that its name or its prefix gives away. Quotes stay.
func replaceNamed(text string, replace func(secret string) string) string {
	for _, named := range namedValues {
		if strings.Contains(text, named.hint) {
			text = replaceValues(text, named.pattern, replace)
		}
	}
	return providerKey.ReplaceAllStringFunc(text, replace)
}

func replaceValues(text string, pattern *regexp.Regexp, replace func(string) string) string {
	var done strings.Builder
	for {
		at := pattern.FindStringSubmatchIndex(text)
		if at == nil {
			return done.String() + text
		}
		name, from, to := text[at[2]:at[3]], at[4], at[5]
		isSwitch := strings.HasPrefix(name, "no-") && text[at[3]] == ' ' // the next word is not its value
		// The value of any other name may be a command that has secrets.
		if isSwitch || !IsSecretName(name) {
			done.WriteString(text[:from])
			text = text[from:]
			continue
		}
		if text[from] == '"' || text[from] == '\'' {
			from++
			to--
		}
		secret := text[from:to]
		if secret != "" && !variable.MatchString(secret) {
			secret = replace(secret)
		}
		done.WriteString(text[:from] + secret)
		text = text[to:]
	}
}

// variable matches a reference such as $KEY, which a command needs in order to run again.
var variable = regexp.MustCompile(`^\$\{?[A-Z_][A-Z0-9_]*\}?$`)
