package redact

import (
	"errors"
	"regexp"
	"strings"
)

// ErrUnescapedAt quotes nothing, since any part of such a string may be the password.
var ErrUnescapedAt = errors.New(`special characters in the credentials must be percent-encoded: write "@" as %40`)

// textOption matches the options whose values may contain "@", as the appName of some providers
// does.
var textOption = regexp.MustCompile(`(?i)([?&;])(appName|authMechanismProperties|(tls|ssl)\w+(File|Password))=[^&]*`)

// CheckMongoURI refuses a connection string whose password may contain an unescaped "@". Call it
// before the driver's parser. That ends the password at the first "@", takes the rest of it for a
// host, looks that up, and quotes it in errors.
func CheckMongoURI(uri string) error {
	_, rest, _ := strings.Cut(uri, "@")
	address, options, _ := strings.Cut(rest, "?")
	if strings.Contains(address, "/") { // as a host has before real options
		options = textOption.ReplaceAllString("?"+options, "$1")
	}
	if strings.Contains(address+options, "@") {
		return ErrUnescapedAt
	}
	return nil
}
