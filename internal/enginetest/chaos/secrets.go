package chaos

import (
	"net/url"
	"path"
	"regexp"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/text/redact"
)

var (
	webURL = regexp.MustCompile(`https?://[^\s"']+`)
	// secretParameter matches names that are secrets in a query, but not as variables or flags.
	secretParameter = regexp.MustCompile(`(?i)^(key|sig|.*signature)$`)
)

// minWebhookToken tells the token at the end of a webhook's URL from a name such as "payments".
const minWebhookToken = 20

// urlSecrets returns the secrets of the HTTP URLs in the texts, as an environment for the redactor:
// the parameters that are named like one, and the token of a webhook.
func urlSecrets(texts []string) (environment []string) {
	add := func(secret string) {
		plain, _ := url.QueryUnescape(secret) // a damaged one has only its written form
		environment = append(environment, "SECRET="+secret, "SECRET="+plain)
	}
	for _, text := range texts {
		for _, address := range webURL.FindAllString(text, -1) {
			address, query, _ := strings.Cut(address, "?")
			for parameter := range strings.SplitSeq(query, "&") {
				name, value, _ := strings.Cut(parameter, "=")
				if redact.IsSecretName(name) || secretParameter.MatchString(name) {
					add(value)
				}
			}
			token := path.Base(address)
			if strings.Contains(address, "hook") && len(token) >= minWebhookToken && !strings.Contains(token, ".") &&
				token != strings.ToLower(token) {
				add(token)
			}
		}
	}
	return environment
}
