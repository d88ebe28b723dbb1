package released

// How a stored value is told. The file of approved outcomes gets only words such as "paid", since
// anything else may be a secret, or may change with each retry.

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

var (
	wordLiteral = regexp.MustCompile(`^(true|false|"([a-z_.-]{1,30}|[A-Z_.-]{1,30}|([A-Z]?[a-z]{2,} ?){1,3})")$`)
	secretName  = regexp.MustCompile(`(?i)pass|pwd|secret|token|key|auth|credential|signature|cookie|session|salt|hash|otp|pin\b|card|cvv`)
)

func isWord(literal string) bool { return len(literal) <= 32 && wordLiteral.MatchString(literal) }

// isEmpty also holds for the zero value of a time in Go.
func isEmpty(literal string) bool {
	return literal == "" || literal == `""` || strings.HasPrefix(literal, `"0001-01-01`)
}

// isSecret judges a key of Redis by its own name, since its value has none.
func (c column) isSecret() bool {
	return secretName.MatchString(c.field) || (c.field == "value" && secretName.MatchString(c.source))
}

// changed tells how a value differs.
func changed(c column, want, got string) string {
	var line string
	wanted, wantErr := strconv.ParseFloat(want, 64)
	have, gotErr := strconv.ParseFloat(got, 64)
	switch {
	case isEmpty(got):
		line = "is not set"
	case isWord(got) && isWord(want) && !c.isSecret():
		return fmt.Sprintf("%s is %s, not %s", c, got, want)
	case isEmpty(want):
		line = "is set"
	case wantErr == nil && gotErr == nil && have > wanted:
		line = "is higher"
	case wantErr == nil && gotErr == nil && have < wanted:
		line = "is lower"
	default:
		line = "has another value"
	}
	return c.String() + " " + line
}
