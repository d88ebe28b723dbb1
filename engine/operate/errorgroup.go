package operate

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"regexp"
	"strings"
)

// ErrorGroup counts the deliveries whose errors differ only in IDs, long numbers, IP addresses and
// measured durations.
type ErrorGroup struct {
	Code string `json:"code"`
	// Message has "…" for what varies.
	Message string `json:"message"`
	// Key selects exactly these deliveries, as [Filter.ErrorKey].
	Key   string `json:"key"`
	Count int    `json:"count"`
}

var (
	ipAddress = regexp.MustCompile(`\b\d{1,3}(\.\d{1,3}){3}\b|` +
		`\[[[:xdigit:]]*(:[[:xdigit:]]*){2,7}(%\w+)?\]|` +
		`\b[[:xdigit:]]{1,4}(:[[:xdigit:]]{1,4})*::([[:xdigit:]]{1,4}:)*[[:xdigit:]]{1,4}\b`)
	measuredDuration = regexp.MustCompile(`\b(\d+h)?(\d+m)?\d+(\.\d+s|(\.\d+)?(ms|µs|ns))\b`)
	word             = regexp.MustCompile(`[[:alnum:]][[:alnum:]-]*`)
)

// groupOf returns the group of a failure, without a count. The failure may be nil.
func groupOf(failure *Failure) ErrorGroup {
	failure = cmp.Or(failure, &Failure{})
	masked := ipAddress.ReplaceAllString(failure.Message, "…")
	masked = measuredDuration.ReplaceAllString(masked, "…")
	masked = word.ReplaceAllStringFunc(masked, maskID)
	key := sha256.Sum256([]byte(failure.Code + "\x00" + masked))
	return ErrorGroup{Code: failure.Code, Message: masked, Key: hex.EncodeToString(key[:12])}
}

// maskID replaces a word that has four or more digits. Status codes have three.
func maskID(word string) string {
	digits := 0
	for _, r := range word {
		if strings.ContainsRune("0123456789", r) {
			digits++
		}
	}
	if digits < 4 {
		return word
	}
	return "…"
}

// selects reports whether the failure is in the filter's group of errors, if it has one.
func (f Filter) selects(failure *Failure) bool {
	return f.ErrorKey == "" || groupOf(failure).Key == f.ErrorKey
}
