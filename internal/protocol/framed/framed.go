// Package framed encodes lists of strings with length prefixes, so that different lists never hash
// the same input.
package framed

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
)

// Digest returns the hexadecimal SHA-256 of the parts. The domain label separates digests of
// different kinds.
func Digest(domain string, parts ...string) string {
	asBytes := make([][]byte, len(parts))
	for i, part := range parts {
		asBytes[i] = []byte(part)
	}
	sum := sha256.Sum256(Append(nil, domain, asBytes...))
	return hex.EncodeToString(sum[:])
}

// Append appends the domain label and the parts to dst, each prefixed with its length.
func Append(dst []byte, domain string, parts ...[]byte) []byte {
	dst = append(binary.BigEndian.AppendUint64(dst, uint64(len(domain))), domain...)
	for _, part := range parts {
		dst = append(binary.BigEndian.AppendUint64(dst, uint64(len(part))), part...)
	}
	return dst
}
