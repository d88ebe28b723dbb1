package timeline

// A timeline goes to CI's log and into reports, so it shows no secret.

import (
	"regexp"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/text/redact"
)

// field matches a name and its value in a query, a form or a brief document. The redactor leaves
// those forms alone, since plans have them too.
var field = regexp.MustCompile(`([\w.-]+)(=|: ?")([^\s&"]+)`)

// withoutSecrets must come before a text is clipped.
func withoutSecrets(text string) string {
	text = redact.Text(text)
	if !strings.ContainsAny(text, `="`) {
		return text
	}
	return field.ReplaceAllStringFunc(text, func(match string) string {
		parts := field.FindStringSubmatch(match)
		if !redact.IsSecretName(parts[1]) || strings.ContainsAny(parts[3][:1], "$?…") { // a parameter of SQL
			return match
		}
		return parts[1] + parts[2] + redact.Mask
	})
}
