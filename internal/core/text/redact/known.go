package redact

// A program may print a secret without its name. So the secrets that it was given are remembered,
// and masked wherever they appear. The list belongs to the process, since every output needs it.

import (
	"cmp"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
)

// minKnown is the length of the shortest secret that is remembered. A shorter one is a part of too
// many ordinary words, and is masked only beside its name.
const minKnown = 6

var known struct {
	mu       sync.Mutex
	secrets  []string
	replacer atomic.Pointer[strings.Replacer]
}

// RememberCommand makes Text and Known mask the secrets of a shell command from now on.
func RememberCommand(command string) {
	replaceNamed(command, func(secret string) string {
		remember(secret)
		return secret
	})
	replaceInWebURLs(command, minKnown, rememberEscaped)
	for _, uri := range embedded.FindAllString(command, -1) {
		rememberURI(uri)
	}
	for _, match := range keyword.FindAllStringSubmatch(command, -1) {
		remember(strings.Trim(strings.TrimPrefix(match[0], match[1]), "'"))
	}
}

// RememberEnvironment does the same for an environment in the form of os.Environ.
func RememberEnvironment(environment []string) {
	for _, entry := range environment {
		name, value, _ := strings.Cut(entry, "=")
		if IsSecretName(name) {
			remember(value)
		}
		RememberCommand(value)
	}
}

// RememberCall does the same for the host, path and query of an HTTP call that a program has made.
// It takes only long values: a short one is more likely the program's data than its credential.
func RememberCall(target string) {
	replaceInTarget(target, minAPIKey, func(secret string) string {
		if len(secret) < minAPIKey {
			return secret
		}
		return rememberEscaped(secret)
	})
}

// rememberEscaped remembers a secret as a URL has it, and in plain. It returns the secret.
func rememberEscaped(secret string) string {
	remember(secret)
	if plain, err := url.QueryUnescape(secret); err == nil {
		remember(plain)
	}
	return secret
}

func rememberURI(uri string) {
	for _, match := range option.FindAllStringSubmatch(uri, -1) {
		remember(match[2])
	}
	uri = option.ReplaceAllString(uri, "")
	from, to := password(uri)
	remember(uri[from:to])
	if plain, err := url.PathUnescape(uri[from:to]); err == nil {
		remember(plain)
	}
}

// remember also adds each line of a secret, since output is often masked line by line.
func remember(secret string) {
	known.mu.Lock()
	defer known.mu.Unlock()
	before := len(known.secrets)
	for _, form := range append(strings.Split(secret, "\n"), secret, url.QueryEscape(secret)) {
		if len(form) >= minKnown && !slices.Contains(known.secrets, form) {
			known.secrets = append(known.secrets, form)
		}
	}
	if len(known.secrets) == before {
		return
	}
	// The longest comes first, since one secret may begin with another.
	slices.SortFunc(known.secrets, func(a, b string) int { return cmp.Compare(len(b), len(a)) })
	var pairs []string
	for _, form := range known.secrets {
		pairs = append(pairs, form, Mask)
	}
	known.replacer.Store(strings.NewReplacer(pairs...))
}

// Known masks only the secrets that were remembered. Unlike Text it guesses nothing, so it is safe
// for a whole report.
func Known(text string) string {
	if replacer := known.replacer.Load(); replacer != nil {
		return replacer.Replace(text)
	}
	return text
}
