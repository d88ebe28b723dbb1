package operate

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"regexp"
	"slices"
	"strings"
)

// ErrorGroup counts the deliveries whose errors differ only in IDs, long numbers, IP addresses and
// measured durations. In [Summary.Messages], they do not differ at all.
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
	masked = maskIDs(masked)
	return ErrorGroup{Code: failure.Code, Message: masked, Key: errorKey(failure.Code, masked)}
}

// exactGroupOf is groupOf for the failures with the very same code and message.
func exactGroupOf(failure *Failure) ErrorGroup {
	failure = cmp.Or(failure, &Failure{})
	return ErrorGroup{Code: failure.Code, Message: failure.Message, Key: exactPrefix + errorKey(failure.Code, failure.Message)}
}

// exactPrefix begins the key of an exact message. The other keys are hexadecimal.
const exactPrefix = "x"

func errorKey(code, message string) string {
	key := sha256.Sum256([]byte(code + "\x00" + message))
	return hex.EncodeToString(key[:12])
}

// codeLabels are the words after which a short number is the code of a cause, and not an ID.
var codeLabels = []string{"code", "errno", "error", "errorcode", "sqlstate", "status"}

const maxCodeLength = 6

// maskIDs replaces the IDs and long numbers of a message, except those that it calls codes.
func maskIDs(message string) string {
	previous := ""
	return word.ReplaceAllStringFunc(message, func(current string) string {
		isCode := len(current) <= maxCodeLength && slices.Contains(codeLabels, previous)
		previous = strings.ToLower(current)
		if isCode {
			return current
		}
		return maskID(current)
	})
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
	if strings.HasPrefix(f.ErrorKey, exactPrefix) {
		return exactGroupOf(failure).Key == f.ErrorKey
	}
	return f.ErrorKey == "" || groupOf(failure).Key == f.ErrorKey
}
