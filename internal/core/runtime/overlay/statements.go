package overlay

// statementEdits let a backend watch the statements of a store that runs inside the process. A
// wrapper of the driver would change the types that a program sees, and could not hold a statement
// back without keeping its connection from the pool.
func statementEdits() map[string][]edit {
	const start = "if dc.simSession != nil { var simErr error; "
	const orFail = "; if simErr != nil { return nil, simErr }"
	return map[string][]edit{"database/sql/sql.go": {
		replace("type driverConn struct {", "§ simConn"),
		{`\bci: +ci,`, "${0} simConn: simConnOf(ci),", 2},
		replace("conn := &Conn{", "dc.simReserve(true); §"),
		prologue("(db *DB) putConn", "dc.simReserve(false)"),
		replace("if !errors.Is(err, driver.ErrBadConn) && dc.expired(", "dc.simIsSole = db.maxOpen == 1 && db.maxIdleTime <= 0; §"),
		prologue("(dc *driverConn) expired", "if dc.simExpired(timeout) { return true }"),

		prologue("(db *DB) execDC", start+"dc, release, simErr = dc.simStatement(ctx, release, query, args)"+orFail+" }"),
		prologue("(db *DB) queryDC", start+"dc, releaseConn, simErr = dc.simStatement(ctx, releaseConn, query, args)"+orFail+" }"),
		replace("dc, releaseConn, ds, err := s.connStmt(ctx, strategy)", "§; if err == nil && dc.simSession != nil "+
			"{ dc, releaseConn, ds, err = s.simStatement(ctx, dc, releaseConn, ds, args) }").repeated(2),

		replace("type Rows struct {", "§ simCall simCall"),
		{`\browsi: +rowsi,`, "${0} simCall: dc.simLatestCall(),", 3},
		{`\n\tif rs\.lasterr != nil \{\n\t\t// Close the connection if`, "; if rs.simCall != nil { rs.simCall.Row(rs.lasterr) }${0}", 1},

		prologue("(db *DB) beginDC", start+"var simEnd func(error); dc, release, simEnd, simErr = dc.simBegin(ctx, release)"+
			orFail+"; defer func() { simEnd(err) }() }"),
		{`withLock\(tx\.dc, func\(\) \{\s+err = tx\.txi\.Commit`, `tx.simEnd(true); ${0}`, 1},
		{`withLock\(tx\.dc, func\(\) \{\s+err = tx\.txi\.Rollback`, `tx.simEnd(false); ${0}`, 1},
	}}
}
