package provider

// What the user says about the idempotency keys of providers.

import (
	"errors"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/outbound"
)

// keyRule is one flag about keys.
type keyRule struct {
	flag string // as the user has given it
	// calls matches the host and the path of the calls that it is for.
	calls *regexp.Regexp
	// name is that of a header or a field with the key. A rule without one corrects a key.
	name    string
	correct func(*outbound.Call)
	isUsed  atomic.Bool
}

var callPattern = regexp.MustCompile(`^[\w*.-]+(/\S*)?$`)

// addKeyRule takes [HOST[/PATH]=]VALUE, in which * matches anything. It returns VALUE, or "" if the
// rest is malformed.
func (r *Routes) addKeyRule(flag, text string) (_ *keyRule, value string) {
	calls, value, ok := strings.CutLast(text, "=")
	if !ok {
		calls, value = "*", text
	}
	if !callPattern.MatchString(calls) {
		value = ""
	}
	pattern := strings.ReplaceAll(regexp.QuoteMeta(strings.TrimSuffix(calls, "/")), `\*`, ".*")
	rule := &keyRule{flag: flag + " " + text, calls: regexp.MustCompile(`(?i)^\S+ ` + pattern + `(/|$)`)}
	r.keyRules = append(r.keyRules, rule)
	return rule, value
}

// AddKeyHeader takes [HOST=]NAME, a further header that has an idempotency key.
func (r *Routes) AddKeyHeader(text string) error {
	rule, name := r.addKeyRule("--idempotency-header", text)
	rule.name = name
	if !headerName.MatchString(name) {
		return errors.New("must be the name of a header, such as PayPal-Request-Id or pay.example=Request-Id")
	}
	return nil
}

// AddKeyField takes [HOST=]NAME, a further field of a body or a query that has an idempotency key.
func (r *Routes) AddKeyField(text string) error {
	rule, name := r.addKeyRule("--idempotency-field", text)
	rule.name = name
	if !headerName.MatchString(strings.ReplaceAll(name, ".", "")) {
		return errors.New("must be the name of a field, such as data.requestId, or for gRPC its number, as in pay.example/pay.Cards/Charge=3")
	}
	return nil
}

// AddKeyWindow takes HOST=SPAN, which is how long that provider keeps a key.
func (r *Routes) AddKeyWindow(text string) error {
	rule, span := r.addKeyRule("--idempotency-window", text)
	window, err := time.ParseDuration(span)
	rule.correct = func(call *outbound.Call) { call.SetKeyWindow(window) }
	if err != nil || window < 0 {
		return errors.New("must be a host and how long it keeps a key, such as pay.example=30m, or pay.example=0 if it ignores keys")
	}
	return nil
}

// AddKeyScope takes HOST=endpoint, for a provider that keeps the keys of each endpoint apart.
func (r *Routes) AddKeyScope(text string) error {
	rule, scope := r.addKeyRule("--idempotency-scope", text)
	rule.correct = (*outbound.Call).ScopeKeyToEndpoint
	if scope != "endpoint" {
		return errors.New("must be HOST=endpoint, such as pay.example=endpoint; by default a key is valid at its whole host")
	}
	return nil
}

// setKey gives a call its key. A name that the user gives comes before the usual ones.
func (r *Routes) setKey(call *outbound.Call) {
	rules := slices.DeleteFunc(slices.Clone(r.keyRules), func(rule *keyRule) bool { return !rule.calls.MatchString(call.Record.Source) })
	for _, rule := range rules {
		if rule.name != "" && call.Key == "" {
			call.UseKey(rule.name)
			rule.isUsed.CompareAndSwap(false, call.Key != "")
		}
	}
	call.UseUsualKey()
	for _, rule := range rules {
		if rule.correct != nil && call.Key != "" {
			rule.correct(call)
			rule.isUsed.Store(true)
		}
	}
}

// UnusedKeyRules lists the flags about keys that have applied to no call.
func (r *Routes) UnusedKeyRules() (flags []string) {
	for _, rule := range r.keyRules {
		if !rule.isUsed.Load() {
			flags = append(flags, rule.flag)
		}
	}
	return flags
}
