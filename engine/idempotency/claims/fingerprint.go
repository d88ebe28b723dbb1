package claims

import "strings"

// Fingerprint distinguishes different requests that use the same key. It is an algorithm label, a
// colon and a digest, such as "c1:9f86…", or a bare digest. The empty Fingerprint means unknown,
// and matches any other.
type Fingerprint string

// Label returns the algorithm label, or "" if the fingerprint has no colon.
func (f Fingerprint) Label() string {
	label, _, found := strings.Cut(string(f), ":")
	if !found {
		return ""
	}
	return label
}

// Differs reports whether f and other are known to describe different requests. Fingerprints of
// different algorithms, as seen during a rolling deploy, never differ.
func (f Fingerprint) Differs(other Fingerprint) bool {
	return f != "" && other != "" && f != other && f.Label() == other.Label()
}
