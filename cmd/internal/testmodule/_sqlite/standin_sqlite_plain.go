package sqlite3

// The functions of SQLite that need only their arguments converted.

import (
	"unsafe"

	lib "modernc.org/sqlite/lib"
)

func c_sqlite3_libversion() *c_char { return cAt[c_char](cCall0(lib.Xsqlite3_libversion)) }

func c_sqlite3_libversion_number() c_int { return cCall0(lib.Xsqlite3_libversion_number) }

func c_sqlite3_sourceid() *c_char { return cAt[c_char](cCall0(lib.Xsqlite3_sourceid)) }

func c_sqlite3_threadsafe() c_int { return cCall0(lib.Xsqlite3_threadsafe) }

func c_sqlite3_errstr(n c_int) *c_char { return cAt[c_char](cCall1(lib.Xsqlite3_errstr, n)) }

func c_sqlite3_malloc64(size uint64) unsafe.Pointer {
	return cPointer(cCall1(lib.Xsqlite3_malloc64, size))
}

func c_sqlite3_free(p unsafe.Pointer) { cRun1(lib.Xsqlite3_free, uintptr(p)) }

func c_sqlite3_close_v2(db *c_sqlite3) c_int { return cCall1(lib.Xsqlite3_close_v2, cAddress(db)) }

func c_sqlite3_errcode(db *c_sqlite3) c_int { return cCall1(lib.Xsqlite3_errcode, cAddress(db)) }

func c_sqlite3_extended_errcode(db *c_sqlite3) c_int {
	return cCall1(lib.Xsqlite3_extended_errcode, cAddress(db))
}

func c_sqlite3_system_errno(db *c_sqlite3) c_int {
	return cCall1(lib.Xsqlite3_system_errno, cAddress(db))
}

func c__sqlite3_error_offset(db *c_sqlite3) c_int {
	return cCall1(lib.Xsqlite3_error_offset, cAddress(db))
}

func c_sqlite3_get_autocommit(db *c_sqlite3) c_int {
	return cCall1(lib.Xsqlite3_get_autocommit, cAddress(db))
}

func c_sqlite3_interrupt(db *c_sqlite3) { cRun1(lib.Xsqlite3_interrupt, cAddress(db)) }

func c_sqlite3_db_filename(db *c_sqlite3, name *c_char) *c_char {
	return cAt[c_char](cCall2(lib.Xsqlite3_db_filename, cAddress(db), cAddress(name)))
}

func c__sqlite3_limit(db *c_sqlite3, i c_int, n c_int) c_int {
	return cCall3(lib.Xsqlite3_limit, cAddress(db), i, n)
}

func c_sqlite3_commit_hook(db *c_sqlite3, hook *[0]byte, handle unsafe.Pointer) unsafe.Pointer {
	return cPointer(cCall3(lib.Xsqlite3_commit_hook, cAddress(db), cAddress(hook), uintptr(handle)))
}

func c_sqlite3_rollback_hook(db *c_sqlite3, hook *[0]byte, handle unsafe.Pointer) unsafe.Pointer {
	return cPointer(cCall3(lib.Xsqlite3_rollback_hook, cAddress(db), cAddress(hook), uintptr(handle)))
}

func c_sqlite3_update_hook(db *c_sqlite3, hook *[0]byte, handle unsafe.Pointer) unsafe.Pointer {
	return cPointer(cCall3(lib.Xsqlite3_update_hook, cAddress(db), cAddress(hook), uintptr(handle)))
}

func c_sqlite3_preupdate_hook(db *c_sqlite3, hook *[0]byte, handle unsafe.Pointer) unsafe.Pointer {
	return cPointer(cCall3(lib.Xsqlite3_preupdate_hook, cAddress(db), cAddress(hook), uintptr(handle)))
}

func c_sqlite3_set_authorizer(db *c_sqlite3, hook *[0]byte, handle unsafe.Pointer) c_int {
	return cCall3(lib.Xsqlite3_set_authorizer, cAddress(db), cAddress(hook), uintptr(handle))
}

func c_sqlite3_trace_v2(db *c_sqlite3, mask c_uint, hook *[0]byte, handle unsafe.Pointer) c_int {
	return cCall4(lib.Xsqlite3_trace_v2, cAddress(db), mask, cAddress(hook), uintptr(handle))
}

func c_sqlite3_create_collation(db *c_sqlite3, name *c_char, n c_int, handle unsafe.Pointer, hook *[0]byte) c_int {
	return cCall5(lib.Xsqlite3_create_collation, cAddress(db), cAddress(name), n, uintptr(handle), cAddress(hook))
}

func c_sqlite3_preupdate_count(db *c_sqlite3) c_int {
	return cCall1(lib.Xsqlite3_preupdate_count, cAddress(db))
}

func c_sqlite3_preupdate_depth(db *c_sqlite3) c_int {
	return cCall1(lib.Xsqlite3_preupdate_depth, cAddress(db))
}

func c_sqlite3_reset(s *c_sqlite3_stmt) c_int { return cCall1(lib.Xsqlite3_reset, cAddress(s)) }

func c_sqlite3_finalize(s *c_sqlite3_stmt) c_int { return cCall1(lib.Xsqlite3_finalize, cAddress(s)) }

func c_sqlite3_clear_bindings(s *c_sqlite3_stmt) c_int {
	return cCall1(lib.Xsqlite3_clear_bindings, cAddress(s))
}

func c_sqlite3_stmt_readonly(s *c_sqlite3_stmt) c_int {
	return cCall1(lib.Xsqlite3_stmt_readonly, cAddress(s))
}

func c_sqlite3_expanded_sql(s *c_sqlite3_stmt) *c_char {
	return cAt[c_char](cCall1(lib.Xsqlite3_expanded_sql, cAddress(s)))
}

func c_sqlite3_bind_parameter_count(s *c_sqlite3_stmt) c_int {
	return cCall1(lib.Xsqlite3_bind_parameter_count, cAddress(s))
}

func c_sqlite3_bind_null(s *c_sqlite3_stmt, i c_int) c_int {
	return cCall2(lib.Xsqlite3_bind_null, cAddress(s), i)
}

func c_sqlite3_bind_int(s *c_sqlite3_stmt, i c_int, n c_int) c_int {
	return cCall3(lib.Xsqlite3_bind_int, cAddress(s), i, n)
}

func c_sqlite3_bind_int64(s *c_sqlite3_stmt, i c_int, number int64) c_int {
	return cCall3(lib.Xsqlite3_bind_int64, cAddress(s), i, number)
}

func c_sqlite3_bind_double(s *c_sqlite3_stmt, i c_int, real float64) c_int {
	return cCall3(lib.Xsqlite3_bind_double, cAddress(s), i, real)
}

func c_sqlite3_column_count(s *c_sqlite3_stmt) c_int {
	return cCall1(lib.Xsqlite3_column_count, cAddress(s))
}

func c_sqlite3_column_type(s *c_sqlite3_stmt, i c_int) c_int {
	return cCall2(lib.Xsqlite3_column_type, cAddress(s), i)
}

func c_sqlite3_column_bytes(s *c_sqlite3_stmt, i c_int) c_int {
	return cCall2(lib.Xsqlite3_column_bytes, cAddress(s), i)
}

func c_sqlite3_column_int64(s *c_sqlite3_stmt, i c_int) int64 {
	return cCall2(lib.Xsqlite3_column_int64, cAddress(s), i)
}

func c_sqlite3_column_double(s *c_sqlite3_stmt, i c_int) float64 {
	return cCall2(lib.Xsqlite3_column_double, cAddress(s), i)
}

func c_sqlite3_column_blob(s *c_sqlite3_stmt, i c_int) unsafe.Pointer {
	return cPointer(cCall2(lib.Xsqlite3_column_blob, cAddress(s), i))
}

func c_sqlite3_column_text(s *c_sqlite3_stmt, i c_int) *c_char {
	return cAt[c_char](cCall2(lib.Xsqlite3_column_text, cAddress(s), i))
}

func c_sqlite3_column_name(s *c_sqlite3_stmt, i c_int) *c_char {
	return cAt[c_char](cCall2(lib.Xsqlite3_column_name, cAddress(s), i))
}

func c_sqlite3_column_decltype(s *c_sqlite3_stmt, i c_int) *c_char {
	return cAt[c_char](cCall2(lib.Xsqlite3_column_decltype, cAddress(s), i))
}

func c_sqlite3_column_table_name(s *c_sqlite3_stmt, i c_int) *c_char {
	return cAt[c_char](cCall2(lib.Xsqlite3_column_table_name, cAddress(s), i))
}

func c_sqlite3_value_type(v *c_sqlite3_value) c_int {
	return cCall1(lib.Xsqlite3_value_type, cAddress(v))
}

func c_sqlite3_value_bytes(v *c_sqlite3_value) c_int {
	return cCall1(lib.Xsqlite3_value_bytes, cAddress(v))
}

func c_sqlite3_value_int64(v *c_sqlite3_value) int64 {
	return cCall1(lib.Xsqlite3_value_int64, cAddress(v))
}

func c_sqlite3_value_double(v *c_sqlite3_value) float64 {
	return cCall1(lib.Xsqlite3_value_double, cAddress(v))
}

func c_sqlite3_value_blob(v *c_sqlite3_value) unsafe.Pointer {
	return cPointer(cCall1(lib.Xsqlite3_value_blob, cAddress(v)))
}

func c_sqlite3_value_text(v *c_sqlite3_value) *c_char {
	return cAt[c_char](cCall1(lib.Xsqlite3_value_text, cAddress(v)))
}

func c_sqlite3_user_data(ctx *c_sqlite3_context) unsafe.Pointer {
	return cPointer(cCall1(lib.Xsqlite3_user_data, cAddress(ctx)))
}

func c_sqlite3_aggregate_context(ctx *c_sqlite3_context, n c_int) unsafe.Pointer {
	return cPointer(cCall2(lib.Xsqlite3_aggregate_context, cAddress(ctx), n))
}

func c_sqlite3_result_null(ctx *c_sqlite3_context) { cRun1(lib.Xsqlite3_result_null, cAddress(ctx)) }

func c_sqlite3_result_error_toobig(ctx *c_sqlite3_context) {
	cRun1(lib.Xsqlite3_result_error_toobig, cAddress(ctx))
}

func c_sqlite3_result_int(ctx *c_sqlite3_context, n c_int) {
	cRun2(lib.Xsqlite3_result_int, cAddress(ctx), n)
}

func c_sqlite3_result_int64(ctx *c_sqlite3_context, number int64) {
	cRun2(lib.Xsqlite3_result_int64, cAddress(ctx), number)
}

func c_sqlite3_result_double(ctx *c_sqlite3_context, real float64) {
	cRun2(lib.Xsqlite3_result_double, cAddress(ctx), real)
}

func c_sqlite3_result_zeroblob(ctx *c_sqlite3_context, n c_int) {
	cRun2(lib.Xsqlite3_result_zeroblob, cAddress(ctx), n)
}

func c_sqlite3_backup_init(db *c_sqlite3, name *c_char, from *c_sqlite3, fromName *c_char) *c_sqlite3_backup {
	return cAt[c_sqlite3_backup](cCall4(lib.Xsqlite3_backup_init, cAddress(db), cAddress(name), cAddress(from), cAddress(fromName)))
}

func c_sqlite3_backup_step(b *c_sqlite3_backup, n c_int) c_int {
	return cCall2(lib.Xsqlite3_backup_step, cAddress(b), n)
}

func c_sqlite3_backup_remaining(b *c_sqlite3_backup) c_int {
	return cCall1(lib.Xsqlite3_backup_remaining, cAddress(b))
}

func c_sqlite3_backup_pagecount(b *c_sqlite3_backup) c_int {
	return cCall1(lib.Xsqlite3_backup_pagecount, cAddress(b))
}

func c_sqlite3_backup_finish(b *c_sqlite3_backup) c_int {
	return cCall1(lib.Xsqlite3_backup_finish, cAddress(b))
}
