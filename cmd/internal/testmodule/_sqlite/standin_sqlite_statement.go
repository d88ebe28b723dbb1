package sqlite3

// Statements. A name with two underscores is one of the driver's own helpers in C.

import (
	"unsafe"

	lib "modernc.org/sqlite/lib"
)

func c__sqlite3_prepare_v2_internal(db *c_sqlite3, text *c_char, size c_int, s **c_sqlite3_stmt, rest **c_char) c_int {
	statementOut, statementDone := cOutput(s)
	defer statementDone()
	restOut, restDone := cOutput(rest)
	defer restDone()
	return cCall5(lib.Xsqlite3_prepare_v2, cAddress(db), cAddress(text), size, statementOut, restOut)
}

func c_sqlite3_bind_parameter_index(s *c_sqlite3_stmt, name *c_char) c_int {
	copied := cAddress(c_CString(c_GoString(name)))
	defer cFree(copied)
	return cCall2(lib.Xsqlite3_bind_parameter_index, cAddress(s), copied)
}

func c__sqlite3_bind_text[N cInteger](s *c_sqlite3_stmt, i c_int, text *c_char, size N) c_int {
	copied := cCopy(unsafe.Pointer(text), int(size))
	defer cFree(copied)
	tls := cEnter()
	defer cLeave(tls)
	return lib.Xsqlite3_bind_text64(tls, cAddress(s), i, copied, uint64(size), cTransient, lib.SQLITE_UTF8)
}

func c__sqlite3_bind_blob[N cInteger](s *c_sqlite3_stmt, i c_int, data unsafe.Pointer, size N) c_int {
	copied := cCopy(data, int(size))
	defer cFree(copied)
	return cCall5(lib.Xsqlite3_bind_blob64, cAddress(s), i, copied, uint64(size), cTransient)
}

func c__sqlite3_step_internal(s *c_sqlite3_stmt) c_int { return cCall1(lib.Xsqlite3_step, cAddress(s)) }

func c__sqlite3_step_row_internal(s *c_sqlite3_stmt, lastID, changed *int64) c_int {
	db := cCall1(lib.Xsqlite3_db_handle, cAddress(s))
	code := c__sqlite3_step_internal(s)
	*changed = int64(cCall1(lib.Xsqlite3_changes, db))
	*lastID = cCall1(lib.Xsqlite3_last_insert_rowid, db)
	return code
}

// The rest is for the newer versions of the driver, which join several calls into one.

func c__sqlite3_reset_clear(s *c_sqlite3_stmt) c_int {
	defer c_sqlite3_clear_bindings(s)
	return c_sqlite3_reset(s)
}

func c__sqlite3_stmt_cacheable(db *c_sqlite3, s *c_sqlite3_stmt) c_int {
	const never, always, withoutForeignKeys = 0, 1, 2
	switch {
	case c_sqlite3_stmt_readonly(s) != 0:
		return always
	case c__sqlite3_fkeys_enabled(db) == 0:
		return withoutForeignKeys
	}
	return never
}

// c__sqlite3_exec_no_args runs no statement with parameters, if its caller asks for their number.
func c__sqlite3_exec_no_args(db *c_sqlite3, text *c_char, size c_int, lastID, changed *int64, rest **c_char, parameters ...*c_int) c_int {
	var s *c_sqlite3_stmt
	code := c__sqlite3_prepare_v2_internal(db, text, size, &s, rest)
	if code != lib.SQLITE_OK {
		*rest = nil // which tells the driver that the text is at fault
	}
	if s == nil {
		return code
	}
	defer c_sqlite3_finalize(s)
	if count := c_sqlite3_bind_parameter_count(s); count > 0 && len(parameters) > 0 {
		*parameters[0] = count
		*rest = nil
		return lib.SQLITE_OK
	}
	return c__sqlite3_step_row_internal(s, lastID, changed)
}

// c_sqlite3_go_col is a parameter, or a column of a row.
type c_sqlite3_go_col struct {
	typ, n c_int
	i64    int64
	f64    float64
	ptr    unsafe.Pointer
}

func (v *c_sqlite3_go_col) bind(s *c_sqlite3_stmt, i c_int) c_int {
	switch v.typ {
	case lib.SQLITE_TEXT:
		return c__sqlite3_bind_text(s, i, (*c_char)(v.ptr), v.n)
	case lib.SQLITE_BLOB:
		return c__sqlite3_bind_blob(s, i, v.ptr, v.n)
	case lib.SQLITE_INTEGER:
		return c_sqlite3_bind_int64(s, i, v.i64)
	case lib.SQLITE_FLOAT:
		return c_sqlite3_bind_double(s, i, v.f64)
	}
	return c_sqlite3_bind_null(s, i)
}

func (v *c_sqlite3_go_col) read(s *c_sqlite3_stmt, i c_int) {
	// The memory is uninitialized, and a store of a pointer shows the old one to the collector.
	*(*uintptr)(unsafe.Pointer(&v.ptr)) = 0
	*v = c_sqlite3_go_col{typ: c_sqlite3_column_type(s, i)}
	switch v.typ {
	case lib.SQLITE_TEXT:
		v.ptr = unsafe.Pointer(c_sqlite3_column_text(s, i))
	case lib.SQLITE_BLOB:
		v.ptr = c_sqlite3_column_blob(s, i)
	case lib.SQLITE_INTEGER:
		v.i64 = c_sqlite3_column_int64(s, i)
	case lib.SQLITE_FLOAT:
		v.f64 = c_sqlite3_column_double(s, i)
	}
	if v.ptr != nil {
		v.n = c_sqlite3_column_bytes(s, i)
	}
}

func c__sqlite3_column_values(s *c_sqlite3_stmt, columns c_int, row *c_sqlite3_go_col) {
	for i := range columns {
		unsafe.Slice(row, columns)[i].read(s, i)
	}
}

func c__sqlite3_step_values(s *c_sqlite3_stmt, columns c_int, row *c_sqlite3_go_col) c_int {
	code := c__sqlite3_step_internal(s)
	if code == lib.SQLITE_ROW {
		c__sqlite3_column_values(s, columns, row)
	}
	return code
}

func c__sqlite3_step_columns(s *c_sqlite3_stmt, columns, recompilations *c_int) c_int {
	code := c__sqlite3_step_internal(s)
	*recompilations = cCall3(lib.Xsqlite3_stmt_status, cAddress(s), lib.SQLITE_STMTSTATUS_REPREPARE, 0)
	*columns = c_sqlite3_column_count(s)
	return code
}

// c__sqlite3_bind_step_columns leaves it to the driver to fetch the row.
func c__sqlite3_bind_step_columns(s *c_sqlite3_stmt, arguments *c_sqlite3_go_col, count c_int,
	columns, recompilations *c_int, _ *c_sqlite3_go_col, _ c_int, hasRow *c_int,
) c_int {
	*hasRow = 0
	code := c__sqlite3_reset_clear(s)
	for i := c_int(0); i < count && code == lib.SQLITE_OK; i++ {
		code = unsafe.Slice(arguments, count)[i].bind(s, i+1)
	}
	if code != lib.SQLITE_OK {
		*columns = -1
		return code
	}
	return c__sqlite3_step_columns(s, columns, recompilations)
}
