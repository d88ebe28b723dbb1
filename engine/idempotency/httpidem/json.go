package httpidem

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"hash/maphash"
	"math/bits"
	"slices"
	"strconv"
	"sync"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"
)

// maxDepth is the deepest nesting that is canonicalized.
const maxDepth = 64

var canonicalizers = sync.Pool{New: func() any { return &canonicalizer{} }}

// canonicalizer rewrites JSON with sorted names and no whitespace. Numbers keep their text: as
// float64, 2^53 and 2^53+1 are equal, and one amount could be replayed for another. Strings are
// re-escaped, so "\u0041" equals "A".
//
// It rejects invalid JSON (RFC 8259), excessive nesting, and input that parsers could read
// differently: duplicate names, names that differ only in case, invalid UTF-8 and unpaired
// surrogates. It reuses its buffers, where encoding/json would allocate for every value.
type canonicalizer struct {
	source  []byte
	pos     int
	depth   int
	out     []byte
	members []member // of all open objects
	sorted  []byte
	table   []int // hash table of one object's names; see distinct
}

// member locates one name and its value in out.
type member struct {
	begin, nameEnd, end int
	sortKey             uint64 // decides most comparisons; see sortByName
}

// maxPooledBuffer limits the buffers that are pooled. It is generous because allocating a megabyte
// costs as much as hashing it.
const maxPooledBuffer = 2 << 20

func (c *canonicalizer) release() {
	c.source = nil
	if cap(c.out) <= maxPooledBuffer && cap(c.sorted) <= maxPooledBuffer {
		canonicalizers.Put(c)
	}
}

// canonicalize appends the canonical form of source to out. The result is valid until release.
func (c *canonicalizer) canonicalize(out, source []byte) ([]byte, bool) {
	c.source, c.pos, c.depth = source, 0, 0
	c.out, c.members = slices.Grow(out, len(source)), c.members[:0] // rarely longer
	ok := utf8.Valid(source) && c.value() && c.next() == eof
	return c.out, ok
}

// eof is what next and peek return at the end of input. Valid JSON has no NUL byte.
const eof = 0

func (c *canonicalizer) peek() byte {
	if c.pos < len(c.source) {
		return c.source[c.pos]
	}
	return eof
}

// next skips whitespace and returns the next byte, without consuming it.
func (c *canonicalizer) next() byte {
	for c.pos < len(c.source) {
		switch b := c.source[c.pos]; b {
		case ' ', '\t', '\n', '\r':
			c.pos++
		case eof:
			return 0xFF // a NUL byte is not the end
		default:
			return b
		}
	}
	return eof
}

// accept skips whitespace and consumes b if it is next.
func (c *canonicalizer) accept(b byte) bool {
	if c.next() != b {
		return false
	}
	c.pos++
	return true
}

func (c *canonicalizer) value() bool {
	switch b := c.next(); b {
	case '{':
		return c.nested(c.object)
	case '[':
		return c.nested(c.array)
	case '"':
		return c.text()
	case 't':
		return c.literal("true")
	case 'f':
		return c.literal("false")
	case 'n':
		return c.literal("null")
	default:
		return c.number()
	}
}

func (c *canonicalizer) literal(word string) bool {
	if !bytes.HasPrefix(c.source[c.pos:], []byte(word)) {
		return false
	}
	c.pos += len(word)
	c.out = append(c.out, word...)
	return true
}

// number copies a number as it is written (RFC 8259, section 6).
func (c *canonicalizer) number() bool {
	begin := c.pos
	if c.peek() == '-' {
		c.pos++
	}
	if c.peek() == '0' {
		c.pos++
	} else if !c.digits() {
		return false
	}
	if c.peek() == '.' {
		c.pos++
		if !c.digits() {
			return false
		}
	}
	if b := c.peek(); b == 'e' || b == 'E' {
		c.pos++
		if b := c.peek(); b == '+' || b == '-' {
			c.pos++
		}
		if !c.digits() {
			return false
		}
	}
	c.out = append(c.out, c.source[begin:c.pos]...)
	return true
}

func (c *canonicalizer) digits() bool {
	begin := c.pos
	for b := c.peek(); '0' <= b && b <= '9'; b = c.peek() {
		c.pos++
	}
	return c.pos > begin
}

func (c *canonicalizer) nested(read func() bool) bool {
	c.pos++ // the opening bracket
	c.depth++
	if c.depth > maxDepth {
		return false
	}
	ok := read()
	c.depth--
	return ok
}

func (c *canonicalizer) array() bool {
	c.out = append(c.out, '[')
	for first := true; !c.accept(']'); first = false {
		if !first {
			if !c.accept(',') {
				return false
			}
			c.out = append(c.out, ',')
		}
		if !c.value() {
			return false
		}
	}
	c.out = append(c.out, ']')
	return true
}

func (c *canonicalizer) object() bool {
	start, first := len(c.out), len(c.members)
	for !c.accept('}') {
		if len(c.members) > first && !c.accept(',') {
			return false
		}
		m := member{begin: len(c.out)}
		if c.next() != '"' || !c.text() {
			return false
		}
		m.nameEnd = len(c.out)
		if !c.accept(':') {
			return false
		}
		c.out = append(c.out, ':')
		if !c.value() {
			return false
		}
		m.end = len(c.out)
		c.members = append(c.members, m)
	}
	return c.sort(start, first)
}

func (c *canonicalizer) name(m member) []byte { return c.out[m.begin:m.nameEnd] }

// sort orders the members of the object just parsed by name. It returns false if two names are
// equal, ignoring case.
func (c *canonicalizer) sort(start, first int) bool {
	members := c.members[first:]
	if len(members) > 1 {
		common := c.commonPrefix(members)
		if !c.distinct(members, common) {
			return false
		}
		c.sortByName(members, common)
	}
	c.sorted = append(slices.Grow(c.sorted[:0], len(c.out)-start+2), '{')
	for i, m := range members {
		if i > 0 {
			if members[i-1].sortKey == m.sortKey && bytes.Equal(c.name(members[i-1]), c.name(m)) {
				return false
			}
			c.sorted = append(c.sorted, ',')
		}
		c.sorted = append(c.sorted, c.out[m.begin:m.end]...)
	}
	c.sorted = append(c.sorted, '}')
	c.out = append(c.out[:start], c.sorted...)
	c.members = c.members[:first]
	return true
}

// commonPrefix returns the length of the prefix that all names share, ending at a rune boundary.
// Long names often differ only near the end, so comparisons skip the prefix.
func (c *canonicalizer) commonPrefix(members []member) int {
	begin := c.name(members[0])
	for _, m := range members[1:] {
		if name := c.name(m); !bytes.HasPrefix(name, begin) {
			begin = begin[:commonPrefixLen(begin, name)]
		}
	}
	for length := len(begin); ; length-- {
		if length == 0 || length < members[0].nameEnd-members[0].begin && utf8.RuneStart(c.name(members[0])[length]) {
			return length
		}
	}
}

func (c *canonicalizer) sortByName(members []member, common int) {
	for i := range members {
		members[i].sortKey = bits.ReverseBytes64(loadWord(c.name(members[i])[common:]))
	}
	slices.SortFunc(members, func(a, b member) int {
		if a.sortKey != b.sortKey {
			return cmp.Compare(a.sortKey, b.sortKey)
		}
		return bytes.Compare(c.name(a), c.name(b))
	})
}

// distinct reports whether no two names differ only in case. encoding/json maps such names to one
// struct field and keeps the last value, so sorting them would change the meaning.
//
// A hash table keeps the check linear.
func (c *canonicalizer) distinct(members []member, common int) bool {
	if !slices.ContainsFunc(members, func(m member) bool { return needsFolding(c.name(m)[common:]) }) {
		return true
	}
	size := 1 << bits.Len(uint(2*len(members)))
	c.table = slices.Grow(c.table[:0], size)[:size]
	clear(c.table)
	for i, m := range members {
		c.sorted = appendFolded(c.sorted[:0], c.name(m)[common:])
		slot := maphash.Bytes(foldSeed, c.sorted)
		for ; ; slot++ {
			other := &c.table[slot%uint64(size)]
			if *other == 0 {
				*other = i + 1
				break
			}
			if compareFolded(c.name(m)[common:], c.name(members[*other-1])[common:]) == 0 {
				return false
			}
		}
	}
	return true
}

// foldSeed is random in each process, so that clients cannot craft hash collisions.
var foldSeed = maphash.MakeSeed()

// appendFolded appends the case-folded name.
func appendFolded(to, name []byte) []byte {
	for len(name) > 0 {
		if letters := loadWord(name); len(name) >= 8 && letters&highBits == 0 {
			to = binary.LittleEndian.AppendUint64(to, letters-rangeMask(letters, 'a', 'z')>>2)
			name = name[8:]
			continue
		}
		r, size := utf8.DecodeRune(name)
		to, name = utf8.AppendRune(to, folded(r)), name[size:]
	}
	return to
}

// compareFolded compares a and b after case folding.
func compareFolded(a, b []byte) int {
	for len(a) > 0 && len(b) > 0 {
		r, size := utf8.DecodeRune(a)
		s, width := utf8.DecodeRune(b)
		if order := cmp.Compare(folded(r), folded(s)); order != 0 {
			return order
		}
		a, b = a[size:], b[width:]
	}
	return cmp.Compare(len(a), len(b))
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

// text copies a string, with minimal escaping.
func (c *canonicalizer) text() bool {
	c.out = append(c.out, '"')
	c.pos++
	for begin := c.pos; ; {
		c.pos += unescapedPrefixLen(c.source[c.pos:])
		switch c.peek() {
		case '"':
			c.pos++
			c.out = append(c.out, c.source[begin:c.pos]...)
			return true
		case '\\':
			c.out = append(c.out, c.source[begin:c.pos]...)
			if !c.escape() {
				return false
			}
			begin = c.pos
		default: // a control character, or the end
			return false
		}
	}
}

// escapes are the two-character escapes (RFC 8259, section 7).
var escapes = map[byte]rune{'"': '"', '\\': '\\', '/': '/', 'b': '\b', 'f': '\f', 'n': '\n', 'r': '\r', 't': '\t'}

// escape reads one escape, or two that make a surrogate pair.
func (c *canonicalizer) escape() bool {
	c.pos++ // the backslash
	r, short := escapes[c.peek()]
	if short {
		c.pos++
	} else {
		var ok bool
		r, ok = c.unicode()
		if !ok {
			return false
		}
		if utf16.IsSurrogate(r) {
			c.pos++
			low, ok := c.unicode()
			r = utf16.DecodeRune(r, low)
			if !ok || r == utf8.RuneError || c.source[c.pos-6] != '\\' {
				return false
			}
		}
	}
	switch {
	case r == '"' || r == '\\':
		c.out = append(c.out, '\\', byte(r))
	case r < 0x20:
		c.out = append(c.out, '\\', 'u', '0', '0', "0123456789abcdef"[r>>4], "0123456789abcdef"[r&15])
	default:
		c.out = utf8.AppendRune(c.out, r)
	}
	return true
}

// unicode reads the letter u and four digits.
func (c *canonicalizer) unicode() (rune, bool) {
	if c.peek() != 'u' || c.pos+5 > len(c.source) {
		return 0, false
	}
	n, err := strconv.ParseUint(string(c.source[c.pos+1:c.pos+5]), 16, 16)
	c.pos += 5
	return rune(n), err == nil
}
