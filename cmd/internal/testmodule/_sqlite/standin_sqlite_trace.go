//go:build sqlite_trace || trace

package sqlite3

import "modernc.org/libc"

var c_traceCallbackTrampoline = cFunction(standInTrace)

func standInTrace(tls *libc.TLS, event uint32, db, subject, detail uintptr) (result int32) {
	standInUnlocked(tls, db, func() {
		result = traceCallbackTrampoline(event, cPointer(db), cPointer(subject), cPointer(detail))
	})
	return result
}
