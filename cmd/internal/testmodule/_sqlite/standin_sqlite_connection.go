package sqlite3

// Connections, and where this build of SQLite differs from the driver's.

import (
	"strings"
	"unicode/utf8"
	"unsafe"

	"modernc.org/libc"
	lib "modernc.org/sqlite/lib"
)

// standInDefaults has the pragmas that stand for build tags.
var standInDefaults string

func standInLacks(what string) *c_char {
	return c_CString("Fencepost's stand-in for mattn/go-sqlite3 lacks " + what + "; docs/sqlite.md says how to keep the real driver")
}

func c__sqlite3_open_v2(name *c_char, db **c_sqlite3, flags c_int, vfs *c_char) c_int {
	out, done := cOutput(db)
	code := cCall4(lib.Xsqlite3_open_v2, cAddress(name), out, flags|lib.SQLITE_OPEN_URI, cAddress(vfs))
	done()
	if code != lib.SQLITE_OK {
		return code
	}
	// The library's own functions never match a blob, which is what a []byte is stored as.
	standInDefine(*db, "like", 2, standInLike)
	standInDefine(*db, "like", 3, standInLike)
	standInDefine(*db, "glob", 2, standInGlob)
	defaults := c_CString(standInDefaults)
	defer cFree(cAddress(defaults))
	return c_sqlite3_exec(*db, defaults, nil, nil, nil)
}

func standInDefine(db *c_sqlite3, name string, arguments c_int, function func(*libc.TLS, uintptr, int32, uintptr)) {
	const flags = lib.SQLITE_UTF8 | lib.SQLITE_DETERMINISTIC | lib.SQLITE_INNOCUOUS
	text := c_CString(name)
	defer cFree(cAddress(text))
	c__sqlite3_create_function(db, text, arguments, flags, 0, (*[0]byte)(cFunction(function)), nil, nil)
}

func standInLike(tls *libc.TLS, ctx uintptr, count int32, values uintptr) {
	texts := standInTexts(tls, count, values)
	if texts == nil {
		return
	}
	var escape rune
	if count == 3 {
		text := libc.GoString(texts[2])
		if utf8.RuneCountInString(text) != 1 {
			const problem = "ESCAPE expression must be a single character"
			c_sqlite3_result_error(cAt[c_sqlite3_context](ctx), c_CString(problem), -1)
			return
		}
		escape, _ = utf8.DecodeRuneInString(text)
	}
	matches := lib.Xsqlite3_strlike(tls, texts[0], texts[1], uint32(escape)) == 0
	lib.Xsqlite3_result_int(tls, ctx, libc.Bool32(matches))
}

func standInGlob(tls *libc.TLS, ctx uintptr, count int32, values uintptr) {
	if texts := standInTexts(tls, count, values); texts != nil {
		lib.Xsqlite3_result_int(tls, ctx, libc.Bool32(lib.Xsqlite3_strglob(tls, texts[0], texts[1]) == 0))
	}
}

// standInTexts returns nil if an argument is NULL.
func standInTexts(tls *libc.TLS, count int32, values uintptr) (texts []uintptr) {
	for _, value := range unsafe.Slice(cAt[uintptr](values), count) {
		text := lib.Xsqlite3_value_text(tls, value)
		if text == 0 {
			return nil
		}
		texts = append(texts, text)
	}
	return texts
}

func c_sqlite3_errmsg(db *c_sqlite3) *c_char {
	message := cAt[c_char](cCall1(lib.Xsqlite3_errmsg, cAddress(db)))
	module, ok := strings.CutPrefix(strings.ToLower(c_GoString(message)), "no such module: ")
	if ok && (strings.HasPrefix(module, "fts3") || strings.HasPrefix(module, "fts4")) {
		return standInLacks("the module " + module)
	}
	return message
}

func c_sqlite3_enable_load_extension(*c_sqlite3, c_int) c_int { return lib.SQLITE_OK }

func c_sqlite3_load_extension(_ *c_sqlite3, file, _ *c_char, problem **c_char) c_int {
	text := c_GoString(standInLacks("loadable extensions, such as "+c_GoString(file))) + "\x00"
	*problem = (*c_char)(c_sqlite3_malloc64(uint64(len(text)))) // the driver gives it to sqlite3_free
	copy(unsafe.Slice(*problem, len(text)), text)
	return lib.SQLITE_ERROR
}

func c_sqlite3_exec(db *c_sqlite3, script *c_char, _, _, _ *struct{}) c_int {
	return cCall5(lib.Xsqlite3_exec, cAddress(db), cAddress(script), 0, 0, 0)
}

func c_sqlite3_file_control(db *c_sqlite3, schema *c_char, op c_int, argument unsafe.Pointer) c_int {
	var address uintptr
	var done func()
	switch op {
	case lib.SQLITE_FCNTL_SIZE_HINT, lib.SQLITE_FCNTL_SIZE_LIMIT, lib.SQLITE_FCNTL_MMAP_SIZE:
		address, done = cOutput((*int64)(argument))
	default:
		address, done = cOutput((*int32)(argument))
	}
	defer done()
	return cCall4(lib.Xsqlite3_file_control, cAddress(db), cAddress(schema), op, address)
}

func c_sqlite3_serialize(db *c_sqlite3, schema *c_char, size *int64, flags c_uint) *c_uchar {
	out, done := cOutput(size)
	defer done()
	return cAt[c_uchar](cCall4(lib.Xsqlite3_serialize, cAddress(db), cAddress(schema), out, flags))
}

func c_sqlite3_deserialize(db *c_sqlite3, schema *c_char, data *c_uchar, size, capacity int64, flags c_uint) c_int {
	tls := cEnter()
	defer cLeave(tls)
	return lib.Xsqlite3_deserialize(tls, cAddress(db), cAddress(schema), cAddress(data), size, capacity, flags)
}

func c__sqlite3_fkeys_enabled(db *c_sqlite3) (enabled c_int) {
	out, done := cOutput(&enabled)
	arguments := libc.NewVaList(int32(-1), out)
	defer cFree(arguments)
	cCall3(lib.Xsqlite3_db_config, cAddress(db), lib.SQLITE_DBCONFIG_ENABLE_FKEY, arguments)
	done()
	return enabled
}
