package embedded

import "slices"

type key struct {
	db   int
	name string
}

// extra is the part of a key's value that miniredis does not keep.
type extra struct {
	kind   string
	fields []string // of a hash, in the order in which they were added
	stream streamState
}

type extras map[key]*extra

func (s *Server) extra(k key, kind string) *extra {
	if s.extras[k] == nil {
		s.extras[k] = &extra{kind: kind}
	}
	return s.extras[k]
}

// dropStaleExtras precedes a command. It forgets the extras of the keys among its arguments that
// have been deleted or replaced, or have expired.
func (c *conn) dropStaleExtras(command []string) {
	for _, name := range command[1:] {
		if e := c.server.extras[key{c.db, name}]; e != nil && e.kind != c.data().Type(name) {
			delete(c.server.extras, key{c.db, name})
		}
	}
}

func (all extras) swapped(a, b int) extras {
	swapped := extras{}
	for k, e := range all {
		if k.db == a || k.db == b {
			k.db = a + b - k.db
		}
		swapped[k] = e
	}
	return swapped
}

func (all extras) copy(from, to key) {
	e := all[from]
	if delete(all, to); e != nil {
		all[to] = e.clone()
	}
}

func (e *extra) clone() *extra { return &extra{e.kind, slices.Clone(e.fields), e.stream.clone()} }
