package sqlite3

// "simtest module" writes this folder. The files standin_* are Fencepost's, and define what the
// driver would get from cgo. This one has the types and the memory.
//
// The library takes addresses as numbers, which Go does not update when it moves a stack. So it
// never gets Go's memory, but a copy.

import (
	"sync"
	"unsafe"

	"modernc.org/libc"
	"modernc.org/libc/sys/types"
	lib "modernc.org/sqlite/lib"
)

type (
	c_char           = byte
	c_uchar          = byte
	c_int            = int32
	c_uint           = uint32
	c_longlong       = int64
	c_double         = float64
	c_size_t         = types.Size_t
	c_uintptr_t      = uintptr
	c_sqlite3_int64  = int64
	c_sqlite3_uint64 = uint64

	c_sqlite3         struct{ _ byte }
	c_sqlite3_backup  struct{ _ byte }
	c_sqlite3_context struct{ _ byte }
	c_sqlite3_stmt    struct{ _ byte }
	c_sqlite3_value   struct{ _ byte }

	// cInteger is for a parameter whose type depends on the driver's version.
	cInteger interface{ int | int32 | uint64 }
)

// cTransient makes SQLite copy a value.
const cTransient = ^uintptr(0)

// FencepostStandIn tells the simulation that this connection runs inside it.
func (*SQLiteConn) FencepostStandIn() {}

// FencepostStandIn lets the result of a test say what was replaced.
func (*SQLiteDriver) FencepostStandIn() {}

func init() { lib.PatchIssue199() } // as modernc's own driver does, for the page size of arm64

func standInSkip(...any) {}

func cAddress[T any](p *T) uintptr { return uintptr(unsafe.Pointer(p)) }

func cPointer(address uintptr) unsafe.Pointer { return *(*unsafe.Pointer)(unsafe.Pointer(&address)) }

func cAt[T any](address uintptr) *T { return (*T)(cPointer(address)) }

// cThreads has the idle stacks of the library. A sync.Pool would leak their memory.
var cThreads struct {
	sync.Mutex
	idle []*libc.TLS
}

func cEnter() *libc.TLS {
	cThreads.Lock()
	defer cThreads.Unlock()
	last := len(cThreads.idle) - 1
	if last < 0 {
		return libc.NewTLS()
	}
	tls := cThreads.idle[last]
	cThreads.idle = cThreads.idle[:last]
	return tls
}

func cLeave(tls *libc.TLS) {
	cThreads.Lock()
	defer cThreads.Unlock()
	cThreads.idle = append(cThreads.idle, tls)
}

// The next functions call one of the library's, by the number of its arguments.

func cCall0[R any](f func(*libc.TLS) R) R {
	tls := cEnter()
	defer cLeave(tls)
	return f(tls)
}

func cCall1[A, R any](f func(*libc.TLS, A) R, a A) R {
	return cCall0(func(tls *libc.TLS) R { return f(tls, a) })
}

func cCall2[A, B, R any](f func(*libc.TLS, A, B) R, a A, b B) R {
	return cCall0(func(tls *libc.TLS) R { return f(tls, a, b) })
}

func cCall3[A, B, C, R any](f func(*libc.TLS, A, B, C) R, a A, b B, c C) R {
	return cCall0(func(tls *libc.TLS) R { return f(tls, a, b, c) })
}

func cCall4[A, B, C, D, R any](f func(*libc.TLS, A, B, C, D) R, a A, b B, c C, d D) R {
	return cCall0(func(tls *libc.TLS) R { return f(tls, a, b, c, d) })
}

func cCall5[A, B, C, D, E, R any](f func(*libc.TLS, A, B, C, D, E) R, a A, b B, c C, d D, e E) R {
	return cCall0(func(tls *libc.TLS) R { return f(tls, a, b, c, d, e) })
}

func cRun1[A any](f func(*libc.TLS, A), a A) {
	tls := cEnter()
	defer cLeave(tls)
	f(tls, a)
}

func cRun2[A, B any](f func(*libc.TLS, A, B), a A, b B) {
	tls := cEnter()
	defer cLeave(tls)
	f(tls, a, b)
}

func c_malloc(size c_size_t) unsafe.Pointer { return cPointer(cCall1(libc.Xmalloc, size)) }
func c_free(p unsafe.Pointer)               { cFree(uintptr(p)) }
func cFree(address uintptr)                 { cRun1(libc.Xfree, address) }

// cCopy returns a copy with a zero at its end, for cFree.
func cCopy(data unsafe.Pointer, size int) uintptr {
	target := unsafe.Slice((*byte)(c_malloc(c_size_t(size+1))), size+1)
	copy(target, unsafe.Slice((*byte)(data), size))
	target[size] = 0
	return cAddress(&target[0])
}

// cOutput lends the library a copy of a variable. done copies it back.
func cOutput[T any](variable *T) (address uintptr, done func()) {
	address = cCopy(unsafe.Pointer(variable), int(unsafe.Sizeof(*variable)))
	return address, func() {
		*variable = *cAt[T](address)
		cFree(address)
	}
}

func c_CString(text string) *c_char {
	return cAt[c_char](cCopy(unsafe.Pointer(unsafe.StringData(text)), len(text)))
}

func c_GoString(text *c_char) string {
	var size c_int
	for text != nil && *(*byte)(unsafe.Add(unsafe.Pointer(text), size)) != 0 {
		size++
	}
	return c_GoStringN(text, size)
}

func c_GoStringN(text *c_char, size c_int) string { return string(unsafe.Slice(text, size)) }

func c_GoBytes(data unsafe.Pointer, size c_int) []byte {
	return append([]byte{}, unsafe.Slice((*byte)(data), size)...)
}
