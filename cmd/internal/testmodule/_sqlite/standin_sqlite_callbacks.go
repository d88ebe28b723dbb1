package sqlite3

// The program's functions and hooks.

import (
	"unsafe"

	"modernc.org/libc"
	lib "modernc.org/sqlite/lib"
)

// cFunction takes a declared function, whose value is a pointer that never moves.
func cFunction[F any](function F) unsafe.Pointer {
	return *(*unsafe.Pointer)(unsafe.Pointer(&function))
}

var (
	c_callbackTrampoline      = cFunction(standInScalar)
	c_stepTrampoline          = cFunction(standInStep)
	c_doneTrampoline          = cFunction(standInDone)
	c_compareTrampoline       = cFunction(standInCompare)
	c_commitHookTrampoline    = cFunction(standInCommit)
	c_rollbackHookTrampoline  = cFunction(standInRollback)
	c_updateHookTrampoline    = cFunction(standInUpdate)
	c_authorizerTrampoline    = cFunction(standInAuthorize)
	c_preUpdateHookTrampoline = cFunction(standInPreUpdate)
)

// standInUnlocked lets a callback use its connection. In C the mutex would recognize its thread,
// but here each call has another.
func standInUnlocked(tls *libc.TLS, db uintptr, callback func()) {
	var mutex uintptr
	if db != 0 {
		mutex = lib.Xsqlite3_db_mutex(tls, db)
	}
	lib.Xsqlite3_mutex_leave(tls, mutex)
	callback()
	lib.Xsqlite3_mutex_enter(tls, mutex)
}

func standInHook(tls *libc.TLS, handle uintptr, hook func(handle unsafe.Pointer)) {
	var db uintptr
	if conn := lookupHandleVal(cPointer(handle)).db; conn != nil {
		db = cAddress(conn.db)
	}
	standInUnlocked(tls, db, func() { hook(cPointer(handle)) })
}

func standInApply[N cInteger](f func(*c_sqlite3_context, N, **c_sqlite3_value), tls *libc.TLS, ctx uintptr, count int32, values uintptr) {
	standInUnlocked(tls, lib.Xsqlite3_context_db_handle(tls, ctx), func() {
		f(cAt[c_sqlite3_context](ctx), N(count), cAt[*c_sqlite3_value](values))
	})
}

func standInScalar(tls *libc.TLS, ctx uintptr, count int32, values uintptr) {
	standInApply(callbackTrampoline, tls, ctx, count, values)
}

func standInStep(tls *libc.TLS, ctx uintptr, count int32, values uintptr) {
	standInApply(stepTrampoline, tls, ctx, count, values)
}

func standInDone(tls *libc.TLS, ctx uintptr) {
	standInUnlocked(tls, lib.Xsqlite3_context_db_handle(tls, ctx), func() { doneTrampoline(cAt[c_sqlite3_context](ctx)) })
}

func standInCompare(_ *libc.TLS, handle uintptr, sizeA int32, a uintptr, sizeB int32, b uintptr) int32 {
	return compareTrampoline(cPointer(handle), sizeA, cAt[c_char](a), sizeB, cAt[c_char](b))
}

func standInCommit(tls *libc.TLS, handle uintptr) (veto int32) {
	standInHook(tls, handle, func(h unsafe.Pointer) { veto = int32(commitHookTrampoline(h)) })
	return veto
}

func standInRollback(tls *libc.TLS, handle uintptr) { standInHook(tls, handle, rollbackHookTrampoline) }

// cOp converts an operation's code to the type that the driver's version takes in all its hooks.
func cOp[N cInteger](_ func(unsafe.Pointer, N, *c_char, *c_char, int64), op int32) N { return N(op) }

func standInUpdate(tls *libc.TLS, handle uintptr, op int32, schema, table uintptr, row int64) {
	standInHook(tls, handle, func(h unsafe.Pointer) {
		updateHookTrampoline(h, cOp(updateHookTrampoline, op), cAt[c_char](schema), cAt[c_char](table), row)
	})
}

func standInAuthorize(tls *libc.TLS, handle uintptr, op int32, first, second, schema, _ uintptr) (verdict int32) {
	standInHook(tls, handle, func(h unsafe.Pointer) {
		verdict = int32(authorizerTrampoline(h, cOp(updateHookTrampoline, op), cAt[c_char](first), cAt[c_char](second), cAt[c_char](schema)))
	})
	return verdict
}

func standInPreUpdate(tls *libc.TLS, handle, db uintptr, op int32, schema, table uintptr, oldRow, newRow int64) {
	standInHook(tls, handle, func(h unsafe.Pointer) {
		preUpdateHookTrampoline(h, db, cOp(updateHookTrampoline, op), cAt[c_char](schema), cAt[c_char](table), oldRow, newRow)
	})
}

func c_sqlite3_preupdate_old(db *c_sqlite3, column c_int, value **c_sqlite3_value) c_int {
	out, done := cOutput(value)
	defer done()
	return cCall3(lib.Xsqlite3_preupdate_old, cAddress(db), column, out)
}

func c_sqlite3_preupdate_new(db *c_sqlite3, column c_int, value **c_sqlite3_value) c_int {
	out, done := cOutput(value)
	defer done()
	return cCall3(lib.Xsqlite3_preupdate_new, cAddress(db), column, out)
}

func c__sqlite3_create_function(db *c_sqlite3, name *c_char, arguments, flags c_int, handle uintptr, scalar, step, done *[0]byte) c_int {
	tls := cEnter()
	defer cLeave(tls)
	return lib.Xsqlite3_create_function(tls, cAddress(db), cAddress(name), arguments, flags, handle,
		cAddress(scalar), cAddress(step), cAddress(done))
}

func c_sqlite3_result_error(ctx *c_sqlite3_context, text *c_char, size c_int) {
	tls := cEnter()
	defer cLeave(tls)
	lib.Xsqlite3_result_error(tls, cAddress(ctx), cAddress(text), size)
}

func standInResult(set func(*libc.TLS, uintptr, uintptr, int32, uintptr), ctx *c_sqlite3_context, data unsafe.Pointer, size c_int) {
	if data == nil {
		c_sqlite3_result_null(ctx)
		return
	}
	copied := cCopy(data, int(size))
	defer cFree(copied)
	tls := cEnter()
	defer cLeave(tls)
	set(tls, cAddress(ctx), copied, size, cTransient)
}

func c_my_result_text(ctx *c_sqlite3_context, text *c_char, size c_int) {
	standInResult(lib.Xsqlite3_result_text, ctx, unsafe.Pointer(text), size)
}

func c_my_result_blob(ctx *c_sqlite3_context, data unsafe.Pointer, size c_int) {
	standInResult(lib.Xsqlite3_result_blob, ctx, data, size)
}

func c__sqlite3_result_blob(ctx *c_sqlite3_context, data unsafe.Pointer, size c_int) {
	c_my_result_blob(ctx, data, size)
}

// c__sqlite3_result_text owns the text. Older versions of the driver pass no size.
func c__sqlite3_result_text(ctx *c_sqlite3_context, text *c_char, size ...c_int) {
	defer cFree(cAddress(text))
	size = append(size, c_int(len(c_GoString(text))))
	c_my_result_text(ctx, text, size[0])
}
