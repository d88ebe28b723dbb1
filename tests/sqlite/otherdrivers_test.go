//go:build otherdrivers

package sqlite

import (
	"database/sql"

	"github.com/glebarez/sqlite"
	_ "github.com/ncruces/go-sqlite3/driver"
	"gorm.io/gorm"
	"gorm.io/gorm/logger"
)

// suiteJournal is one in which no commit is busy. After such a commit, glebarez/go-sqlite returns
// the connection to the pool with its transaction open, so a correct twin would lose later writes.
const suiteJournal = "&_pragma=journal_mode(wal)"

func init() {
	twins = append(twins, twin{"GORM", twoSteps, setFlagByGORM, []string{"races with", "otherdrivers_test.go", "UPDATE `flags`"}})
}

type flag struct{ ID, N int }

func setFlagByGORM(pool *sql.DB, step int, isFixed bool) error {
	db, err := gorm.Open(sqlite.Dialector{Conn: pool}, &gorm.Config{Logger: logger.Discard})
	if err != nil {
		return err
	}
	set := func(db *gorm.DB) error {
		var f flag
		if err := db.First(&f).Error; err != nil {
			return err
		}
		f.N |= step
		return db.Save(&f).Error
	}
	if isFixed {
		return db.Transaction(set)
	}
	return set(db)
}
