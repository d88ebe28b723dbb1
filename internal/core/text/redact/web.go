package redact

// Secrets that only an HTTP URL has: a parameter named "key", and the token in a webhook's path.

import (
	"regexp"
	"strings"
)

var (
	webURL = regexp.MustCompile(`https?://[^\s"']+`)
	// secretParameter matches names that are secrets in a query, but not as variables or flags.
	secretParameter = regexp.MustCompile(`(?i)^(sig|.*signature)$`)
)

const (
	// minAPIKey tells an API key in a parameter "key" from the key of a record, such as "order-7".
	minAPIKey = 16
	// minWebhookToken tells the token in a webhook's path from a name such as "payments".
	minWebhookToken = 20
)

// replaceInWebURLs replaces the secrets of each HTTP URL in a text. A parameter "key" is a secret
// if its value has at least minKey bytes.
func replaceInWebURLs(text string, minKey int, replace func(secret string) string) string {
	return webURL.ReplaceAllStringFunc(text, func(address string) string {
		return replaceInTarget(address, minKey, replace)
	})
}

// replaceInTarget does the same for one URL, which need not have a scheme.
func replaceInTarget(target string, minKey int, replace func(string) string) string {
	path, query, hasQuery := strings.Cut(target, "?")
	if folder, token, ok := strings.CutLast(path, "/"); ok && strings.Contains(folder, "hook") && isWebhookToken(token) {
		path = folder + "/" + replace(token)
	}
	if !hasQuery {
		return path
	}
	parameters := strings.Split(query, "&")
	for i, parameter := range parameters {
		name, value, _ := strings.Cut(parameter, "=")
		isAPIKey := strings.EqualFold(name, "key") && len(value) >= minKey
		if value != "" && !variable.MatchString(value) && (isAPIKey || IsSecretName(name) || secretParameter.MatchString(name)) {
			parameters[i] = name + "=" + replace(value)
		}
	}
	return path + "?" + strings.Join(parameters, "&")
}

func isWebhookToken(segment string) bool {
	return len(segment) >= minWebhookToken && !strings.Contains(segment, ".") && segment != strings.ToLower(segment)
}

func mask(string) string { return Mask }
