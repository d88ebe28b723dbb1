//go:build !otherdrivers

package sqlite

import _ "modernc.org/sqlite"

// suiteJournal is the default one, in which a commit can be busy. The driver then rolls back.
const suiteJournal = ""
