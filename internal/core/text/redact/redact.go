// Package redact removes secrets from output: those of connection strings, those that a name or a
// prefix gives away, and those that a program was given. [Text] masks all three. It does not use a
// URL parser, because the strings that end up in error messages are those that do not parse.
package redact

import (
	"net/url"
	"regexp"
	"strings"
)

// Mask stands in for a secret. It is valid in a URI, and needs no quoting in a shell.
const Mask = "xxxxx"

// betweenFields ends a string of compact JSON, which has no white space.
const betweenFields = `","`

const secretOption = `(?i)([?&;](?:[\w-]*(?:password|secret|token|authMechanismProperties|api[_-]?key|signature)|sig)=)`

var (
	userinfo = regexp.MustCompile(`(?s)^((?:[\w+.-]*:/+)?[^:]*:)(.*)@`)
	option   = regexp.MustCompile(secretOption + `([^&]*)`)
	// In free text, a connection string ends at white space or at a closing quote.
	embedded = regexp.MustCompile(`(?:[\w+.-]+:?//|(?i:mongo)[\w+]*:)\S*[^\s"']`)
	// Some connection strings are no URLs, such as user:password@tcp(host) and a list of keywords.
	withNetwork = regexp.MustCompile(`([\w.-]+:)[^\s/]\S*(@(?:tcp[46]?|unix)\(|@/\w)`)
	keyword     = regexp.MustCompile(`(?i)((?:^|[\s"'])(?:ssl)?password=)(?:'[^']*'|[^\s"']+)`)
)

// URI masks the password and the secret options of one connection string, even a malformed one.
func URI(uri string) string {
	uri = option.ReplaceAllString(uri, "${1}"+Mask)
	if from, to := password(uri); from < to {
		return uri[:from] + Mask + uri[to:]
	}
	return uri
}

// password finds the password. It runs to the last "@", in case it was not percent-encoded.
func password(uri string) (from, to int) {
	at := userinfo.FindStringSubmatchIndex(uri)
	if at == nil {
		return 0, 0
	}
	if from = at[4]; strings.HasPrefix(uri[from:], "//") && strings.Count(uri[:from], ":") == 1 {
		return 0, 0 // The only colon is the scheme's.
	}
	return from, at[5]
}

// Text masks the secrets in a text. The connection strings in uris are masked even if they are too
// malformed to be detected.
func Text(text string, uris ...string) string {
	for _, uri := range uris {
		text = strings.ReplaceAll(text, uri, URI(uri))
	}
	text = replaceNamed(Known(text), mask)
	fields := strings.Split(text, betweenFields)
	for i, field := range fields {
		field = replaceInWebURLs(embedded.ReplaceAllStringFunc(field, URI), minAPIKey, mask)
		if strings.Contains(field, "@") {
			field = withNetwork.ReplaceAllString(field, "${1}"+Mask+"${2}")
		}
		if strings.Contains(field, "word=") {
			field = keyword.ReplaceAllString(field, "${1}"+Mask)
		}
		fields[i] = field
	}
	return strings.Join(fields, betweenFields)
}

// Log is Text for the output of a program that was given uri, and may print the password alone.
func Log(text, uri string) string {
	uri = option.ReplaceAllString(uri, "")
	if from, to := password(uri); from < to {
		secret := uri[from:to]
		text = strings.ReplaceAll(text, secret, Mask)
		if plain, err := url.PathUnescape(secret); err == nil {
			text = strings.ReplaceAll(text, plain, Mask)
		}
	}
	return Text(text)
}
