package claims

import "strings"

// Partial reports whether the label starts with "r", which marked the digest of a partly read body.
//
// Deprecated: stores need only Differs.
func (f Fingerprint) Partial() bool { return strings.HasPrefix(string(f), "r") }
