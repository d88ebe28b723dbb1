package httpidem

import (
	"bytes"
	"encoding/json/jsontext"
	"io"
	"slices"
	"sync"
	"unicode"
	"unicode/utf8"
)

// maxDepth is the deepest nesting that is canonicalized.
const maxDepth = 64

var canonicalizers = sync.Pool{New: func() any { return &canonicalizer{} }}

// canonicalizer rewrites JSON with sorted names and no whitespace. Numbers keep their text: as
// float64, 2^53 and 2^53+1 are equal, and one amount could be replayed for another. Strings are
// re-escaped, so "\u0041" equals "A". Stores hold digests of this form, so it must not change.
// jsontext's own canonical form has other escapes, and another order of names.
//
// It rejects invalid JSON (RFC 8259), excessive nesting, and input that parsers could read
// differently: duplicate names, names that differ only in case, invalid UTF-8 and unpaired
// surrogates.
type canonicalizer struct {
	source  bytes.Buffer // which the decoder reads without a copy
	decoder jsontext.Decoder
	out     []byte
	members []member // of all open objects
	scratch []byte
	folded  [][]byte // the names of one object, in scratch
}

// member locates one name and its value in out.
type member struct{ begin, nameEnd, end int }

// maxPooledBuffer limits the buffers that are pooled. It is generous because allocating a megabyte
// costs as much as hashing it.
const maxPooledBuffer = 2 << 20

func (c *canonicalizer) release() {
	c.read(nil)
	if cap(c.out) <= maxPooledBuffer && cap(c.scratch) <= maxPooledBuffer {
		canonicalizers.Put(c)
	}
}

func (c *canonicalizer) read(source []byte) {
	c.source = *bytes.NewBuffer(source)
	c.decoder.Reset(&c.source, jsontext.AllowDuplicateNames(true)) // hasDistinctNames is stricter
}

// canonicalize appends the canonical form of source to out. The result is valid until release.
func (c *canonicalizer) canonicalize(out, source []byte) ([]byte, bool) {
	c.read(source)
	c.out, c.members = slices.Grow(out, len(source)), c.members[:0] // rarely longer
	if !c.value() {
		return nil, false
	}
	_, err := c.decoder.ReadToken()
	return c.out, err == io.EOF
}

func (c *canonicalizer) value() bool {
	switch c.decoder.PeekKind() {
	case '{':
		return c.delimiter() && c.object()
	case '[':
		return c.delimiter() && c.array()
	}
	return c.scalar()
}

// delimiter reads a bracket or a brace.
func (c *canonicalizer) delimiter() bool {
	_, err := c.decoder.ReadToken()
	return err == nil && c.decoder.StackDepth() <= maxDepth
}

// scalar copies a literal, a number or a string.
func (c *canonicalizer) scalar() bool {
	value, err := c.decoder.ReadValue()
	if bytes.IndexByte(value, '\\') < 0 {
		c.out = append(c.out, value...)
		return err == nil
	}
	c.scratch, err = jsontext.AppendUnquote(c.scratch[:0], value)
	c.out = appendQuoted(c.out, c.scratch)
	return err == nil
}

// appendQuoted escapes only what it must, and every control character by its number.
func appendQuoted(out, text []byte) []byte {
	const hex = "0123456789abcdef"
	out = append(out, '"')
	for _, b := range text {
		switch {
		case b == '"' || b == '\\':
			out = append(out, '\\', b)
		case b < ' ':
			out = append(out, '\\', 'u', '0', '0', hex[b>>4], hex[b&15])
		default:
			out = append(out, b)
		}
	}
	return append(out, '"')
}

func (c *canonicalizer) array() bool {
	c.out = append(c.out, '[')
	for first := true; c.decoder.PeekKind() != ']'; first = false {
		if !first {
			c.out = append(c.out, ',')
		}
		if !c.value() {
			return false
		}
	}
	c.out = append(c.out, ']')
	return c.delimiter()
}

func (c *canonicalizer) object() bool {
	start, first := len(c.out), len(c.members)
	for c.decoder.PeekKind() == '"' {
		m := member{begin: len(c.out)}
		if !c.scalar() {
			return false
		}
		m.nameEnd = len(c.out)
		c.out = append(c.out, ':')
		if !c.value() {
			return false
		}
		m.end = len(c.out)
		c.members = append(c.members, m)
	}
	members := c.members[first:]
	c.members = c.members[:first]
	if c.decoder.PeekKind() != '}' || !c.hasDistinctNames(members) {
		return false
	}
	slices.SortFunc(members, func(a, b member) int { return bytes.Compare(c.name(a), c.name(b)) })
	c.scratch = append(c.scratch[:0], '{')
	for i, m := range members {
		if i > 0 {
			c.scratch = append(c.scratch, ',')
		}
		c.scratch = append(c.scratch, c.out[m.begin:m.end]...)
	}
	c.out = append(append(c.out[:start], c.scratch...), '}')
	return c.delimiter()
}

func (c *canonicalizer) name(m member) []byte { return c.out[m.begin:m.nameEnd] }

// hasDistinctNames reports whether no two names are equal, ignoring case. encoding/json maps such
// names to one struct field and keeps the last value, so sorting them would change the meaning.
func (c *canonicalizer) hasDistinctNames(members []member) bool {
	if len(members) < 2 {
		return true
	}
	// Folding is slow, and long names often differ only near their end.
	prefix := c.name(members[0])
	for _, m := range members[1:] {
		prefix = commonPrefix(prefix, c.name(m))
	}
	c.scratch, c.folded = c.scratch[:0], c.folded[:0]
	for _, m := range members {
		begin := len(c.scratch)
		for rest := c.name(m)[len(prefix):]; len(rest) > 0; {
			r, size := utf8.DecodeRune(rest)
			c.scratch = utf8.AppendRune(c.scratch, folded(r))
			rest = rest[size:]
		}
		c.folded = append(c.folded, c.scratch[begin:])
	}
	slices.SortFunc(c.folded, bytes.Compare)
	return len(slices.CompactFunc(c.folded, bytes.Equal)) == len(members)
}

// commonPrefix returns the runes with which both texts begin.
func commonPrefix(a, b []byte) []byte {
	if bytes.HasPrefix(b, a) {
		return a
	}
	length := 0
	for length < len(b) && a[length] == b[length] {
		length++
	}
	for !utf8.RuneStart(a[length]) {
		length--
	}
	return a[:length]
}

// folded returns the smallest rune that equals r under simple case folding.
func folded(r rune) rune {
	if r < utf8.RuneSelf {
		if 'a' <= r && r <= 'z' {
			r -= 'a' - 'A'
		}
		return r
	}
	for {
		next := unicode.SimpleFold(r)
		if next <= r {
			return next
		}
		r = next
	}
}
