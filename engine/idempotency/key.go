package idempotency

import (
	"crypto/sha256"
	"encoding/hex"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/protocol/framed"
)

// domainRequest separates digests of requests from all other uses of SHA-256.
const domainRequest = "fencepost.idempotency.request.v1"

// RequestDigest derives a Key from the parts of a request. It hashes a domain label and the
// length-prefixed parts with SHA-256, so different lists of parts never produce the same input.
func RequestDigest(parts ...[]byte) Key {
	const prefix = "req:"
	var buf [512]byte
	sum := sha256.Sum256(framed.Append(buf[:0], domainRequest, parts...))
	var text [len(prefix) + 2*sha256.Size]byte
	copy(text[:], prefix)
	hex.Encode(text[len(prefix):], sum[:])
	return Key(text[:])
}

// ComputeKey returns the hexadecimal SHA-256 of the concatenated parts. It exists to share keys
// with other idempotency libraries that derive them this way.
//
// Never use it for requests: "/a"+"dmin" and "/admin" collide. Use [RequestDigest].
func ComputeKey(parts ...string) string {
	sum := sha256.Sum256([]byte(strings.Join(parts, "")))
	return hex.EncodeToString(sum[:])
}
