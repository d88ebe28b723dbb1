//go:build !otherdrivers

package sqlite

import _ "modernc.org/sqlite"
